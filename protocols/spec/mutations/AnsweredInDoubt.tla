--------------------------- MODULE AnsweredInDoubt ---------------------------
(* Planted error: a branch that is in doubt answers that it has not          *)
(* committed. It may commit a moment later.                                  *)
EXTENDS EarlierIds

AnyTime(r) == TRUE
=============================================================================
