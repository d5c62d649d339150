---------------------------- MODULE ConvoyIgnored ---------------------------
(* Planted error: a leader counts a promise that names a convoy as any     *)
(* other.                                                                  *)
EXTENDS PaxosConvoy

Always(m) == TRUE
=============================================================================
