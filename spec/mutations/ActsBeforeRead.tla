--------------------------- MODULE ActsBeforeRead ---------------------------
(* Planted error: the participant answers for an id before it has read its *)
(* database.                                                               *)
EXTENDS UnforcedVote

Always == TRUE
=============================================================================
