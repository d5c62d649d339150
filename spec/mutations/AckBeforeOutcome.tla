-------------------------- MODULE AckBeforeOutcome --------------------------
(* Planted error: the ACK leaves with the commit, before the outcome is in *)
(* the journal.                                                            *)
EXTENDS UnforcedVote

AsItWas == disk
=============================================================================
