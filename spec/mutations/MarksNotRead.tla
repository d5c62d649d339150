---------------------------- MODULE MarksNotRead ----------------------------
(* Planted error: a restart reads only the prepared branches, so a copy of *)
(* PREPARE runs a committed one again.                                     *)
EXTENDS UnforcedVote

OnlyPrepared == database = "prepared"
=============================================================================
