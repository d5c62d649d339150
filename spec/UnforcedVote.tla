------------------------------ MODULE UnforcedVote ------------------------------
(***************************************************************************)
(* Presumed abort with one participant whose database is durable itself    *)
(* (protocols A.20 and A.15-2).                                            *)
(*                                                                         *)
(* A branch that is all in the database votes yes without a forced record, *)
(* and its commit is confirmed before its outcome is written. A branch     *)
(* that also has keys or messages ("own") forces its record, which holds   *)
(* them. The database does not say which of the two a branch is.           *)
(*                                                                         *)
(* After a crash the participant reads what the database has prepared or   *)
(* committed, and takes what its journal lacks as in doubt, without ever   *)
(* voting yes for it. The other participants are the coordinator's freedom *)
(* to abort. It forgets a commit with the ACK, and then presumes an abort. *)
(*                                                                         *)
(* In the code: participant/unforced-votes.ts, protocols/two-phase/        *)
(* found-branch.ts, runtime/engine/turn/late-outcomes.ts.                  *)
(***************************************************************************)

VARIABLES
  kind,      \* "plain" or "own"
  database,  \* "none", "prepared" or "committed"
  memory,    \* the branch: "none", "preparing", "prepared", "found", "committed" or "aborted"
  disk,      \* the same, as the journal has it
  isRead,    \* this process has read the database
  sent,      \* all messages ever sent; PREPARE, with the work, always is
  decision,  \* "none", "commit" or "abort"
  isKept,    \* the coordinator has not forgotten it
  commits    \* the commits of the work: "whole", "partial" or "again"

vars == <<kind, database, memory, disk, isRead, sent, decision, isKept, commits>>

Init ==
  /\ kind \in {"plain", "own"} /\ database = "none" /\ memory = "none" /\ disk = "none"
  /\ isRead = TRUE /\ sent = {} /\ decision = "none" /\ isKept = TRUE /\ commits = {}

InDoubt == memory \in {"prepared", "found"}

(* What the journal lacks proves nothing before the database is read.      *)
MayAct == isRead \/ memory # "none"

-----------------------------------------------------------------------------
(* THE PARTICIPANT.                                                        *)

Prepare ==
  /\ isRead /\ memory = "none" /\ database = "none"
  /\ memory' = "preparing" /\ database' = "prepared"
  /\ UNCHANGED <<kind, disk, isRead, sent, decision, isKept, commits>>

(* PREPARE has come after its deadline, or the work has failed.            *)
Refuse ==
  /\ MayAct /\ memory = "none"
  /\ memory' = "aborted" /\ disk' = "aborted" /\ sent' = sent \cup {"no"}
  /\ UNCHANGED <<kind, database, isRead, decision, isKept, commits>>

(* While the database is away, and for a branch that was found there.      *)
RefuseWithoutRecord ==
  /\ ~ MayAct \/ memory = "found"
  /\ sent' = sent \cup {"no"}
  /\ UNCHANGED <<kind, database, memory, disk, isRead, decision, isKept, commits>>

MayVote == memory \in {"preparing", "prepared"}

Vote ==
  /\ MayVote /\ sent' = sent \cup {"yes"}
  /\ memory' = IF memory = "preparing" THEN "prepared" ELSE memory
  /\ disk' = IF kind = "own" THEN memory' ELSE disk
  /\ UNCHANGED <<kind, database, isRead, decision, isKept, commits>>

Inquire ==
  /\ InDoubt /\ sent' = sent \cup {"inquire"}
  /\ UNCHANGED <<kind, database, memory, disk, isRead, decision, isKept, commits>>

Commit ==
  /\ InDoubt /\ "commit" \in sent /\ database = "prepared" /\ database' = "committed"
  /\ commits' = commits \cup {IF kind = "own" /\ memory = "found" THEN "partial" ELSE IF commits = {} THEN "whole" ELSE "again"}
  /\ UNCHANGED <<kind, memory, disk, isRead, sent, decision, isKept>>

DiskAtAck == "committed"

Acknowledge ==
  /\ InDoubt /\ "commit" \in sent /\ database = "committed"
  /\ memory' = "committed" /\ disk' = DiskAtAck /\ sent' = sent \cup {"ack"}
  /\ UNCHANGED <<kind, database, isRead, decision, isKept, commits>>

Abort ==
  /\ MayAct /\ memory \notin {"committed", "aborted"} /\ "abort" \in sent /\ memory' = "aborted"
  /\ UNCHANGED <<kind, database, disk, isRead, sent, decision, isKept, commits>>

(* Also of a branch that the journal does not know: an orphan.             *)
RollBack ==
  /\ isRead /\ memory \in {"none", "aborted"} /\ database = "prepared" /\ database' = "none"
  /\ UNCHANGED <<kind, memory, disk, isRead, sent, decision, isKept, commits>>

ForgetMark ==
  /\ isRead /\ ~ InDoubt /\ database = "committed" /\ database' = "none"
  /\ UNCHANGED <<kind, memory, disk, isRead, sent, decision, isKept, commits>>

Flush ==
  /\ memory # "preparing" /\ disk' = memory
  /\ UNCHANGED <<kind, database, memory, isRead, sent, decision, isKept, commits>>

Restart ==
  /\ memory' = disk /\ isRead' = FALSE
  /\ UNCHANGED <<kind, database, disk, sent, decision, isKept, commits>>

IsListed == database # "none"

Read ==
  /\ ~ isRead /\ isRead' = TRUE
  /\ IF memory = "none" /\ IsListed THEN memory' = "found" /\ disk' = "found" ELSE UNCHANGED <<memory, disk>>
  /\ UNCHANGED <<kind, database, sent, decision, isKept, commits>>

-----------------------------------------------------------------------------
(* THE COORDINATOR.                                                        *)

Decide ==
  /\ decision = "none"
  /\ decision' \in IF "yes" \in sent THEN {"commit", "abort"} ELSE {"abort"}
  /\ sent' = sent \cup {decision'}
  /\ UNCHANGED <<kind, database, memory, disk, isRead, isKept, commits>>

Forget ==
  /\ isKept /\ (decision = "abort" \/ "ack" \in sent) /\ isKept' = FALSE
  /\ UNCHANGED <<kind, database, memory, disk, isRead, sent, decision, commits>>

Presume ==
  /\ ~ isKept /\ "inquire" \in sent /\ sent' = sent \cup {"abort"}
  /\ UNCHANGED <<kind, database, memory, disk, isRead, decision, isKept, commits>>

-----------------------------------------------------------------------------

Next ==
  \/ Prepare \/ Refuse \/ RefuseWithoutRecord \/ Vote \/ Inquire \/ Commit \/ Acknowledge \/ Abort
  \/ RollBack \/ ForgetMark \/ Flush \/ Restart \/ Read \/ Decide \/ Forget \/ Presume

Spec == Init /\ [][Next]_vars

-----------------------------------------------------------------------------
(* WHAT HOLDS.                                                             *)

Agreement ==
  /\ commits # {} => decision = "commit"
  /\ decision = "commit" => memory # "aborted" /\ (commits # {} \/ database = "prepared")

WholeAndOnce == commits \subseteq {"whole"}
=============================================================================
