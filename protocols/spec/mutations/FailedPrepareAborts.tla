------------------------- MODULE FailedPrepareAborts ------------------------
(* Planted error: a service takes a failed PREPARE for an abort.           *)
EXTENDS RecordAhead

Aborted == "aborted"
=============================================================================
