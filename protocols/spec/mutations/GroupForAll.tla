----------------------------- MODULE GroupForAll -----------------------------
(* Planted error: an id names a group although its coordinator decides alone,  *)
(* by the votes that it has heard, as under two-phase commit.                  *)
EXTENDS PaxosCommitGroups

HasHeardAll == \A r \in RM : Vote(r, "prepared") \in sent
=============================================================================
