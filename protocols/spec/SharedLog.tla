------------------------------ MODULE SharedLog ------------------------------
(***************************************************************************)
(* Replicas of one node that keep its journal in a shared log: append,     *)
(* claim and fence.  There is no clock, so any replica may claim at any    *)
(* time, and the earlier holder may go on as if it had only been paused.   *)
(* A request may be carried out late, twice or never, and its answer lost. *)
(*                                                                         *)
(* Left out: a row holds the whole journal, so replay and copies are not   *)
(* here; a replica claims once; the store loses no row.                    *)
(***************************************************************************)
EXTENDS Naturals

CONSTANTS Replica, Rows, None

VARIABLES
  log,      \* the rows in the store
  named,    \* whether the name has ever had a first row
  phase,    \* of each replica
  last,     \* the last row that it knows
  next,     \* the row that it is appending, or None
  sent,     \* all requests ever sent
  stored,   \* the rows for which the store has answered yes
  told,     \* the writes of which somebody has heard
  claimed,  \* the number of each replica's claim, which stands for its incarnation
  noted,    \* the incarnation that the participant's database has noted
  session,  \* each replica's session there
  served    \* the incarnations that have changed the database: the latest, and whether an earlier one came after it

store == <<log, named, stored>>
writer == <<phase, last, next, sent, told, claimed>>
database == <<noted, session, served>>
vars == <<store, writer, database>>

NoRow == [number |-> 0, holder |-> None, writes |-> {}]
Last == IF log = {} THEN NoRow ELSE CHOOSE row \in log : \A other \in log : other.number <= row.number

Init ==
  /\ log = {} /\ named = FALSE /\ stored = {} /\ sent = {} /\ told = {}
  /\ phase = [r \in Replica |-> "following"]
  /\ last = [r \in Replica |-> NoRow]
  /\ next = [r \in Replica |-> None]
  /\ claimed = [r \in Replica |-> 0]
  /\ noted = 0
  /\ session = [r \in Replica |-> "none"]
  /\ served = [latest |-> 0, isStale |-> FALSE]

Follow(r) ==
  /\ phase[r] = "following"
  /\ last' = [last EXCEPT ![r] = Last]
  /\ UNCHANGED <<store, phase, next, sent, told, claimed, database>>

Send(r, writes) ==
  LET row == [number |-> last[r].number + 1, holder |-> r, writes |-> writes] IN
  /\ row.number <= Rows
  /\ next' = [next EXCEPT ![r] = row]
  /\ sent' = sent \cup {[row |-> row, before |-> last[r].holder]}

Claim(r) ==
  /\ phase[r] = "following"
  /\ Send(r, last[r].writes)
  /\ phase' = [phase EXCEPT ![r] = "claiming"]
  /\ UNCHANGED <<store, last, told, claimed, database>>

Write(r) ==
  /\ phase[r] = "holding" /\ next[r] = None
  /\ Send(r, last[r].writes \cup {<<r, last[r].number + 1>>})
  /\ UNCHANGED <<store, phase, last, told, claimed, database>>

MayBegin == ~named
HasPredecessor(request) == \E row \in log : row.number = request.row.number - 1 /\ row.holder = request.before
IsOwn(row, request) == row.holder = request.row.holder

Append ==
  \E request \in sent :
    LET row == request.row
        there == {other \in log : other.number = row.number} IN
    /\ IF row.number = 1 THEN MayBegin \/ there # {} ELSE HasPredecessor(request)
    /\ \A other \in there : IsOwn(other, request)
    /\ log' = (log \ there) \cup {row}
    /\ named' = TRUE
    /\ stored' = stored \cup {row}
    /\ UNCHANGED <<writer, database>>

IsAnswered(row) == row \in stored

\* Only now may anything leave that relies on the row.
Hear(r) ==
  /\ next[r] # None /\ IsAnswered(next[r])
  /\ last' = [last EXCEPT ![r] = next[r]]
  /\ told' = told \cup next[r].writes
  /\ claimed' = [claimed EXCEPT ![r] = IF @ = 0 THEN next[r].number ELSE @]
  /\ phase' = [phase EXCEPT ![r] = "holding"]
  /\ next' = [next EXCEPT ![r] = None]
  /\ UNCHANGED <<store, sent, database>>

Trim(r) ==
  /\ phase[r] = "holding" /\ last[r] \in log
  /\ log' = {row \in log : row.number >= last[r].number}
  /\ UNCHANGED <<named, stored, writer, database>>

IsLatest(r) == noted <= claimed[r]

\* A new session notes its incarnation, unless a later one is noted.
Connect(r) ==
  /\ phase[r] = "holding" /\ session[r] = "none" /\ IsLatest(r)
  /\ noted' = IF noted < claimed[r] THEN claimed[r] ELSE noted
  /\ session' = [session EXCEPT ![r] = "checked"]
  /\ UNCHANGED <<store, writer, served>>

Ended(other) == "none"

EndOthers(r) ==
  /\ session[r] = "checked"
  /\ session' = [other \in Replica |-> IF other = r THEN "ready" ELSE Ended(other)]
  /\ UNCHANGED <<store, writer, noted, served>>

\* Such as the rollback of a branch that its journal does not know.
Change(r) ==
  /\ session[r] = "ready"
  /\ served' = IF claimed[r] < served.latest THEN [served EXCEPT !.isStale = TRUE] ELSE [served EXCEPT !.latest = claimed[r]]
  /\ UNCHANGED <<store, writer, noted, session>>

Next ==
  \/ Append
  \/ \E r \in Replica : Follow(r) \/ Claim(r) \/ Write(r) \/ Hear(r) \/ Trim(r) \/ Connect(r) \/ EndOthers(r) \/ Change(r)

Spec == Init /\ [][Next]_vars

\* Whoever claims next has all that anybody was told.
NothingToldIsLost == told \subseteq Last.writes

\* No two replicas have heard yes for a row of one number.
OneHolderARow == \A one, other \in Replica : one # other /\ claimed[one] > 0 => claimed[one] # claimed[other]

\* No replica changes the database after its successor has.
DatabaseIsFenced == ~served.isStale
=============================================================================
