-------------------------- MODULE OneBranchAnswers --------------------------
(* Planted error: the coordinator closes the id when one branch has          *)
(* answered, without waiting for a participant that is away. That one may be *)
(* in doubt, and those that could tell it the decision delete what they hold.*)
EXTENDS EarlierIds

OneHas == \E r \in RM : answers[r] # "nothing"
=============================================================================
