---------------------------- MODULE YesBeforeLook ---------------------------
(* Planted error: a branch votes yes once its record is forced.            *)
EXTENDS RecordAhead

WithRecord == memory = "looking" /\ disk = "found"
=============================================================================
