------------------------------ MODULE RecordAhead -------------------------------
(***************************************************************************)
(* Presumed abort with one participant whose branch is a part, which a     *)
(* service prepares on a connection of its own (protocols A.23).           *)
(*                                                                         *)
(* The commit may begin while that PREPARE is under way. The participant   *)
(* forces its record while it looks at the part, in either order, and      *)
(* votes yes after both. So the record proves nothing: after a restart the *)
(* branch is in doubt, and never votes yes. The service may hear of a      *)
(* failure although its part is prepared, and so concludes nothing.        *)
(*                                                                         *)
(* The other participants are the coordinator's freedom to abort.          *)
(*                                                                         *)
(* In the code: protocols/two-phase/record-ahead.ts, participant/          *)
(* resources/external/closing.ts, node/enlist/routes/postgres/              *)
(* overlapped-prepares.ts.                                                 *)
(***************************************************************************)

VARIABLES
  part,      \* "closing", "prepared", "committed" or "rolled back"
  service,   \* what it believes: "waiting", "failed", "committed" or "aborted"
  memory,    \* the branch: "active", "looking", "prepared", "found", "committed" or "aborted"
  isSeen,    \* a look of this process has found the part prepared
  disk,      \* the branch, as the journal has it: "none", "found" or "committed"
  sent,      \* all messages ever sent; PREPARE always is
  decision   \* "none", "commit" or "abort"

vars == <<part, service, memory, isSeen, disk, sent, decision>>

Init ==
  /\ part = "closing" /\ service = "waiting" /\ memory = "active" /\ isSeen = FALSE
  /\ disk = "none" /\ sent = {} /\ decision = "none"

InDoubt == memory \in {"prepared", "found"}

-----------------------------------------------------------------------------
(* THE SERVICE AND ITS DATABASE.                                           *)

EndPrepare ==
  /\ part = "closing" /\ part' \in {"prepared", "rolled back"}
  /\ UNCHANGED <<service, memory, isSeen, disk, sent, decision>>

AfterFailure == "failed"

(* The PREPARE has failed, or its answer is lost.                          *)
HearFailure ==
  /\ service = "waiting" /\ service' = AfterFailure
  /\ UNCHANGED <<part, memory, isSeen, disk, sent, decision>>

LearnDecision ==
  /\ service \in {"waiting", "failed"} /\ decision # "none"
  /\ service' = IF decision = "commit" THEN "committed" ELSE "aborted"
  /\ UNCHANGED <<part, memory, isSeen, disk, sent, decision>>

-----------------------------------------------------------------------------
(* THE PARTICIPANT.                                                        *)

Prepare ==
  /\ memory = "active" /\ memory' = "looking"
  /\ UNCHANGED <<part, service, isSeen, disk, sent, decision>>

Force ==
  /\ memory = "looking" /\ disk = "none" /\ disk' = "found"
  /\ UNCHANGED <<part, service, memory, isSeen, sent, decision>>

Look ==
  /\ memory = "looking" /\ part = "prepared" /\ isSeen' = TRUE
  /\ UNCHANGED <<part, service, memory, disk, sent, decision>>

(* The part has rolled back, or the wait for it is over. Nothing is forced. *)
FailLook ==
  /\ memory = "looking" /\ ~ isSeen /\ memory' = "aborted" /\ sent' = sent \cup {"no"}
  /\ UNCHANGED <<part, service, isSeen, disk, decision>>

MayVote == memory = "looking" /\ isSeen /\ disk = "found"

Vote ==
  /\ MayVote /\ memory' = "prepared" /\ sent' = sent \cup {"yes"}
  /\ UNCHANGED <<part, service, isSeen, disk, decision>>

RefuseFound ==
  /\ memory = "found" /\ sent' = sent \cup {"no"}
  /\ UNCHANGED <<part, service, memory, isSeen, disk, decision>>

Commit ==
  /\ InDoubt /\ "commit" \in sent /\ part \in {"prepared", "committed"}
  /\ part' = "committed" /\ memory' = "committed" /\ disk' = "committed"
  /\ UNCHANGED <<service, isSeen, sent, decision>>

Abort ==
  /\ memory \notin {"committed", "aborted"} /\ "abort" \in sent /\ memory' = "aborted"
  /\ UNCHANGED <<part, service, isSeen, disk, sent, decision>>

(* Also of a part that is prepared only after the abort.                   *)
RollBack ==
  /\ memory = "aborted" /\ part = "prepared" /\ part' = "rolled back"
  /\ UNCHANGED <<service, memory, isSeen, disk, sent, decision>>

Restored == IF disk = "none" THEN "aborted" ELSE disk

Restart ==
  /\ memory' = Restored /\ isSeen' = FALSE
  /\ UNCHANGED <<part, service, disk, sent, decision>>

-----------------------------------------------------------------------------
(* THE COORDINATOR.                                                        *)

Decide ==
  /\ decision = "none"
  /\ decision' \in IF "yes" \in sent THEN {"commit", "abort"} ELSE {"abort"}
  /\ sent' = sent \cup {decision'}
  /\ UNCHANGED <<part, service, memory, isSeen, disk>>

-----------------------------------------------------------------------------

Next ==
  \/ EndPrepare \/ HearFailure \/ LearnDecision \/ Prepare \/ Force \/ Look \/ FailLook \/ Vote
  \/ RefuseFound \/ Commit \/ Abort \/ RollBack \/ Restart \/ Decide

Spec == Init /\ [][Next]_vars

-----------------------------------------------------------------------------
(* WHAT HOLDS.                                                             *)

Agreement ==
  /\ part = "committed" => decision = "commit"
  /\ decision = "commit" => memory # "aborted" /\ part \in {"prepared", "committed"}

ServiceAgrees == service = "aborted" => decision = "abort"
=============================================================================
