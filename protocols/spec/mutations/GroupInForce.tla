---------------------------- MODULE GroupInForce ----------------------------
(* Planted error: a coordinator begins a transaction with the acceptors that  *)
(* are in force, although the client got the id before they were. Who goes by *)
(* the id asks the former ones.                                               *)
EXTENDS PaxosCommitGroups

QuorumOfNamed == MajorityOf(Former)
=============================================================================
