------------------------------ MODULE EarlierIds ------------------------------
(***************************************************************************)
(* How a coordinator that was killed closes what it left (Paxos Commit).   *)
(*                                                                         *)
(* Read PaxosCommitRecovery.tla first. The coordinator that began the      *)
(* transaction has died and is back, and knows nothing of it: it writes    *)
(* nothing before it tells a decision. Other leaders may be finishing the  *)
(* transaction, and every message of the past may still arrive. It wants   *)
(* to call the id closed, so that everybody may delete what they hold, and *)
(* to tell clients how it ended. So it asks the branches:                  *)
(*                                                                         *)
(*  - A branch that has seen it back takes no request of its past any      *)
(*    more: what is not open there never will be.                          *)
(*                                                                         *)
(*  - A branch answers only when it is not open, and says whether it has   *)
(*    committed.                                                           *)
(*                                                                         *)
(*  - When all have answered, the transaction has committed if one of them *)
(*    says so, and never will if none does. This is its VERDICT.           *)
(*                                                                         *)
(* From then on acceptors and branches delete what they hold, at different *)
(* times, and an acceptor that has done so answers nothing to anybody.     *)
(* Leaders that hear of it late, or never, still must not bring about      *)
(* anything else.                                                          *)
(*                                                                         *)
(* In the code: coordinator/ids/earlier-ids.ts, participant/wiring.ts,         *)
(* runtime/engine/cluster/earlier-branches.ts.                                     *)
(***************************************************************************)

EXTENDS PaxosCommitRecovery

VARIABLES
  opened,   \* the branches that have got their request
  aware,    \* those that have seen the coordinator back
  answers,  \* answers[r]: what branch r has answered; "nothing" before that
  verdict,  \* "none" while the id is not closed
  deleted   \* who has deleted what it held of the transaction

more == <<opened, aware, answers, verdict, deleted>>

EarlierTypeOK ==
  /\ TypeOK
  /\ opened \subseteq RM /\ aware \subseteq RM
  /\ answers \in [RM -> {"nothing", "committed", "not committed"}]
  /\ verdict \in Decisions \cup {"none"}
  /\ deleted \subseteq RM \cup Acceptor

EarlierInit ==
  /\ Init
  /\ opened = {} /\ aware = {} /\ deleted = {}
  /\ answers = [r \in RM |-> "nothing"]
  /\ verdict = "none"

IsOpen(r) == r \in opened /\ rm[r] \in {"working", "prepared"}

-----------------------------------------------------------------------------
(* BRANCHES, and what is new of them.                                      *)

TakesRequests(r) == r \notin aware

(* The request arrives, or a copy of it after a crash took the work.       *)
Open(r) ==
  /\ r \notin opened /\ rm[r] = "working" /\ TakesRequests(r)
  /\ opened' = opened \cup {r}
  /\ UNCHANGED <<vars, aware, answers, verdict, deleted>>

LoseWork(r) ==
  /\ r \in opened /\ rm[r] = "working"
  /\ opened' = opened \ {r}
  /\ UNCHANGED <<vars, aware, answers, verdict, deleted>>

SeeItBack(r) ==
  /\ r \notin aware
  /\ aware' = aware \cup {r}
  /\ UNCHANGED <<vars, opened, answers, verdict, deleted>>

MayAnswer(r) == ~ IsOpen(r)

Answer(r) ==
  /\ r \in aware /\ answers[r] = "nothing" /\ MayAnswer(r)
  /\ answers' = [answers EXCEPT ![r] = IF rm[r] = "committed" THEN "committed" ELSE "not committed"]
  /\ UNCHANGED <<vars, opened, aware, verdict, deleted>>

(* Whoever has deleted its row acknowledges any decision, and does nothing.*)
AcknowledgeBlindly(r) ==
  /\ r \in deleted /\ Ack(r) \notin sent
  /\ \E d \in Decisions : Decision(d) \in sent
  /\ Send({Ack(r)})
  /\ UNCHANGED <<rm, memory, disk, more>>

-----------------------------------------------------------------------------
(* THE COORDINATOR, and what follows from its word.                        *)

HaveAllAnswered == \A r \in RM : answers[r] # "nothing"

CloseTheId ==
  /\ verdict = "none" /\ HaveAllAnswered
  /\ verdict' = IF \E r \in RM : answers[r] = "committed" THEN "commit" ELSE "abort"
  /\ UNCHANGED <<vars, opened, aware, answers, deleted>>

Delete(node) ==
  /\ verdict # "none" /\ node \notin deleted
  /\ deleted' = deleted \cup {node}
  /\ UNCHANGED <<vars, opened, aware, answers, verdict>>

(* A crash takes the word and the deletion together: they are in one       *)
(* journal, in this order. What was held is back.                          *)
Return(node) ==
  /\ node \in deleted
  /\ deleted' = deleted \ {node}
  /\ UNCHANGED <<vars, opened, aware, answers, verdict>>

-----------------------------------------------------------------------------

EarlierNext ==
  \/ CloseTheId
  \/ \E node \in RM \cup Acceptor : Delete(node) \/ Return(node)
  \/ \E r \in RM : Open(r) \/ LoseWork(r) \/ SeeItBack(r) \/ Answer(r) \/ AcknowledgeBlindly(r)
  \/ /\ UNCHANGED more
     /\ \/ Announce \/ TellClose
        \/ \E r \in opened \ deleted : RMPrepare(r) \/ RMRefuse(r)
        \/ \E r \in RM \ deleted : RMObey(r) \/ RMLearn(r)
        \/ \E b \in Ballot : BeginBallot(b) \/ Propose(b) \/ ProposeStar(b)
        \/ \E a \in Acceptor \ deleted :
             \/ OnVote(a) \/ OnPhase1a(a) \/ OnPhase2a(a) \/ OnStar(a)
             \/ OnClose(a) \/ OnClosed(a) \/ Flush(a) \/ AcceptorCrash(a)

EarlierSpec == EarlierInit /\ [][EarlierNext]_<<vars, more>>

-----------------------------------------------------------------------------
(* WHAT HOLDS, besides what holds of PaxosCommitRecovery.                  *)

(* What clients are told of a closed id is what everybody does, also later.*)
VerdictIsTrue ==
  /\ verdict = "commit" => ~ SomebodyAborted
  /\ verdict = "abort" => ~ SomebodyCommitted

ClosedIsOver == verdict # "none" => \A r \in RM : ~ IsOpen(r)
=============================================================================
