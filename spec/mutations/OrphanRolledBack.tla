-------------------------- MODULE OrphanRolledBack --------------------------
(* Planted error: a prepared branch that the journal lacks is rolled back, *)
(* as where every vote is forced.                                          *)
EXTENDS UnforcedVote

OnlyCommitted == database = "committed"
=============================================================================
