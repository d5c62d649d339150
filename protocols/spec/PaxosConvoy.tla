------------------------------ MODULE PaxosConvoy ------------------------------
(***************************************************************************)
(* One member of a convoy under Paxos Commit (protocols C.10).             *)
(*                                                                         *)
(* The convoy is a transaction of Paxos Commit like any other, so here it  *)
(* only runs and is decided, and a leader can find that decision. The      *)
(* member has a consensus of its own, with one branch, in which it votes   *)
(* only if it runs alone after the convoy's abort. Leaders that are asked  *)
(* for the member run ballots at any time.                                 *)
(*                                                                         *)
(* The convoy begins when a quorum has noted the member. An acceptor notes *)
(* it only before any promise, and names the convoy in its promises. So a  *)
(* leader either hears of the convoy, or the convoy never begins.          *)
(*                                                                         *)
(* What acceptors store is forced, so their crashes change nothing. The    *)
(* coordinator's crash does: its next process closes the member's id by    *)
(* what its journal and the branches say (EarlierIds.tla).                 *)
(*                                                                         *)
(* In the code: coordinator/convoys/, protocols/paxos-commit/acceptor.ts.  *)
(***************************************************************************)

EXTENDS Integers, FiniteSets, TLC

CONSTANTS Acceptor, Ballot  \* the leaders' ballots, from 1

VARIABLES
  convoy,     \* "new", "running", "commit" or "abort"
  noted,      \* the acceptors that have noted the member
  promised,   \* promised[a]: the highest ballot
  accepted,   \* accepted[a]: the member's own value and its ballot
  promises,   \* all that were sent
  proposals,  \* all that were sent; that of ballot 0 is the branch's vote
  chosen,     \* chosen[p]: the acceptors that have accepted this proposal
  isStored,   \* the coordinator's journal names the member
  isAlive,    \* the process that has formed the convoy runs
  told        \* what clients were told of the member

vars == <<convoy, noted, promised, accepted, promises, proposals, chosen, isStored, isAlive, told>>

Decisions == {"commit", "abort"}
Proposal == [ballot : Ballot \cup {0}, value : Decisions]
None == [ballot |-> -1, value |-> "none"]
Quorum == {q \in SUBSET Acceptor : 2 * Cardinality(q) > Cardinality(Acceptor)}
AlikeAcceptors == Permutations(Acceptor)

Init ==
  /\ convoy = "new" /\ noted = {} /\ promises = {} /\ proposals = {} /\ told = {}
  /\ promised = [a \in Acceptor |-> 0]
  /\ accepted = [a \in Acceptor |-> None]
  /\ chosen = [p \in Proposal |-> {}]
  /\ isStored = FALSE /\ isAlive = TRUE

IsChosen(value) == \E p \in Proposal : p.value = value /\ chosen[p] \in Quorum

-----------------------------------------------------------------------------
(* THE COORDINATOR that forms the convoy.                                  *)

Store ==
  /\ isAlive /\ ~ isStored /\ isStored' = TRUE
  /\ UNCHANGED <<convoy, noted, promised, accepted, promises, proposals, chosen, isAlive, told>>

IsNoted == noted \in Quorum
MayBegin == IsNoted /\ isStored

Begin ==
  /\ isAlive /\ convoy = "new" /\ MayBegin /\ convoy' = "running"
  /\ UNCHANGED <<noted, promised, accepted, promises, proposals, chosen, isStored, isAlive, told>>

Decide ==
  /\ \/ convoy = "running" /\ convoy' \in Decisions
     \/ convoy = "new" /\ convoy' = "abort"
  /\ UNCHANGED <<noted, promised, accepted, promises, proposals, chosen, isStored, isAlive, told>>

RunAlone ==
  /\ isAlive /\ convoy = "abort"
  /\ proposals' = proposals \cup {[ballot |-> 0, value |-> "commit"]}
  /\ UNCHANGED <<convoy, noted, promised, accepted, promises, chosen, isStored, isAlive, told>>

Crash ==
  /\ isAlive /\ isAlive' = FALSE
  /\ UNCHANGED <<convoy, noted, promised, accepted, promises, proposals, chosen, isStored, told>>

(* No branch of the convoy or of the member is open any more.              *)
CloseTheId ==
  /\ ~ isAlive /\ convoy # "running"
  /\ (\E p \in proposals : p.ballot = 0) => \E d \in Decisions : IsChosen(d)
  /\ told' = told \cup {IF IsChosen("commit") \/ (isStored /\ convoy = "commit") THEN "commit" ELSE "abort"}
  /\ UNCHANGED <<convoy, noted, promised, accepted, promises, proposals, chosen, isStored, isAlive>>

-----------------------------------------------------------------------------
(* ACCEPTORS.                                                              *)

MayNote(a) == promised[a] = 0 /\ accepted[a] = None

Note(a) ==
  /\ a \notin noted /\ MayNote(a) /\ noted' = noted \cup {a}
  /\ UNCHANGED <<convoy, promised, accepted, promises, proposals, chosen, isStored, isAlive, told>>

Promise(a, b) ==
  /\ b > promised[a] /\ promised' = [promised EXCEPT ![a] = b]
  /\ promises' = promises \cup
       {[from |-> a, ballot |-> b, last |-> accepted[a], inConvoy |-> a \in noted /\ accepted[a] = None]}
  /\ UNCHANGED <<convoy, noted, accepted, proposals, chosen, isStored, isAlive, told>>

Accept(a) ==
  \E p \in proposals :
    /\ p.ballot >= promised[a] /\ promised' = [promised EXCEPT ![a] = p.ballot]
    /\ accepted' = [accepted EXCEPT ![a] = p]
    /\ chosen' = [chosen EXCEPT ![p] = @ \cup {a}]
    /\ UNCHANGED <<convoy, noted, promises, proposals, isStored, isAlive, told>>

-----------------------------------------------------------------------------
(* LEADERS.                                                                *)

Counts(m) == m.inConvoy => convoy = "abort"

Propose(b) ==
  /\ \A p \in proposals : p.ballot # b
  /\ \E q \in Quorum :
       LET heard == {m \in promises : m.ballot = b /\ m.from \in q /\ Counts(m)}
           last == (CHOOSE m \in heard : \A n \in heard : m.last.ballot >= n.last.ballot).last
       IN /\ {m.from : m \in heard} = q
          /\ proposals' = proposals \cup {[ballot |-> b, value |-> IF last = None THEN "abort" ELSE last.value]}
  /\ UNCHANGED <<convoy, noted, promised, accepted, promises, chosen, isStored, isAlive, told>>

Tell ==
  /\ \E d \in Decisions :
       /\ IsChosen(d) \/ (d = "commit" /\ convoy = "commit" /\ \E m \in promises : m.inConvoy)
       /\ told' = told \cup {d}
  /\ UNCHANGED <<convoy, noted, promised, accepted, promises, proposals, chosen, isStored, isAlive>>

-----------------------------------------------------------------------------

Next ==
  \/ Store \/ Begin \/ Decide \/ RunAlone \/ Crash \/ CloseTheId \/ Tell
  \/ \E a \in Acceptor : Note(a) \/ Accept(a) \/ \E b \in Ballot : Promise(a, b)
  \/ \E b \in Ballot : Propose(b)

Spec == Init /\ [][Next]_vars

-----------------------------------------------------------------------------
(* WHAT HOLDS.                                                             *)

HasCommitted == convoy = "commit" \/ IsChosen("commit")

ClientTruth ==
  /\ "commit" \in told => HasCommitted
  /\ "abort" \in told => ~ HasCommitted /\ convoy # "running"

AtMostOnce == ~ (convoy = "commit" /\ IsChosen("commit"))

(* Any quorum is enough to answer for a member of a committed convoy.      *)
AnyQuorumKnows == convoy = "commit" => \A q \in Quorum : \E a \in q \cap noted : accepted[a] = None
=============================================================================
