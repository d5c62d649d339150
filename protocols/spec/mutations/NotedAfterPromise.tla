-------------------------- MODULE NotedAfterPromise -------------------------
(* Planted error: an acceptor notes a member although it has promised a    *)
(* ballot for it.                                                          *)
EXTENDS PaxosConvoy

Always(a) == TRUE
=============================================================================
