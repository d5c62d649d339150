-------------------------- MODULE LateRequestTaken --------------------------
(* Planted error: a branch takes a request of the coordinator's past after   *)
(* it has answered that nothing of that time is open. The others do, too,    *)
(* and the transaction commits after clients were told that it did not.      *)
EXTENDS EarlierIds

AnyTime(r) == TRUE
=============================================================================
