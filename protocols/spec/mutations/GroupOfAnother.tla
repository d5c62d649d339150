--------------------------- MODULE GroupOfAnother ---------------------------
(* Planted error: a coordinator that is asked about another one's transaction *)
(* does not look which group the id names, but takes the one that is in force *)
(* with itself, or that the client says.                                      *)
EXTENDS PaxosCommitGroups

AnyQuorum == MajorityOf(Former) \cup MajorityOf(Latter)
=============================================================================
