-------------------------- MODULE RecordAheadAborts -------------------------
(* Planted error: a restored record is not in doubt.                       *)
EXTENDS RecordAhead

Dropped == IF disk = "committed" THEN disk ELSE "aborted"
=============================================================================
