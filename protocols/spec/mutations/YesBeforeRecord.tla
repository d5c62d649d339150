--------------------------- MODULE YesBeforeRecord --------------------------
(* Planted error: a branch votes yes once its look has succeeded.          *)
EXTENDS RecordAhead

WithLook == memory = "looking" /\ isSeen
=============================================================================
