-------------------------- MODULE MembersNotStored --------------------------
(* Planted error: a convoy begins before the journal of its coordinator    *)
(* names the members.                                                      *)
EXTENDS PaxosConvoy

OnlyNoted == IsNoted
=============================================================================
