----------------------------- MODULE NotedByOne -----------------------------
(* Planted error: a convoy begins when one acceptor has noted its members. *)
EXTENDS PaxosConvoy

ByOne == noted # {}
=============================================================================
