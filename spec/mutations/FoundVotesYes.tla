---------------------------- MODULE FoundVotesYes ---------------------------
(* Planted error: a branch that was found in the database votes yes,       *)
(* although its keys and messages may be lost.                             *)
EXTENDS UnforcedVote

AlsoFound == memory \in {"preparing", "prepared", "found"}
=============================================================================
