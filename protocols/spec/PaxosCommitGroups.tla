------------------------- MODULE PaxosCommitGroups -------------------------
(***************************************************************************)
(* Paxos Commit with several groups of acceptors, and any coordinator that *)
(* tells a client what became of a transaction.                            *)
(*                                                                         *)
(* Read PaxosCommitRecovery.tla first. A lost acceptor is replaced: from   *)
(* then on a coordinator decides new transactions with another group. Each *)
(* coordinator does that at a time of its own, so that two of them may     *)
(* have different groups IN FORCE. A client whose coordinator is gone asks *)
(* another one, which knows nothing but the id, and proposes STAR where no *)
(* acceptor knows more. That is an abort only in the group to which the    *)
(* branches send, or would send, their votes: a quorum of another group    *)
(* need not have an acceptor in common with one of that group.             *)
(*                                                                         *)
(* So the id NAMES its group. Nobody decides by what is in force:          *)
(*                                                                         *)
(*  - Its coordinator begins it with the group that the id names, however  *)
(*    long the client has held the id.                                     *)
(*                                                                         *)
(*  - Another coordinator leads a ballot only in the group that the id     *)
(*    names. Where it does not know that group it says so, and proposes    *)
(*    nothing.                                                             *)
(*                                                                         *)
(*  - An id that names no group is of a transaction that its coordinator   *)
(*    decides alone, as under two-phase commit. Nobody else does.          *)
(*                                                                         *)
(* An id that was given out and never begun is a transaction whose         *)
(* branches have not voted yet: a leader ends it, and when it is begun     *)
(* after all, it aborts.                                                   *)
(*                                                                         *)
(* In the code: coordinator/cluster/groups.ts, ids.ts.                             *)
(***************************************************************************)

EXTENDS PaxosCommitRecovery

CONSTANTS
  Former,     \* the group that was in force when the id was given out
  Latter      \* the one that is in force now

ASSUME Former \subseteq Acceptor /\ Latter \subseteq Acceptor

(* The configuration sets Group to the one that the id names, the former.  *)

(* Acceptors that are in the same groups differ in their names only.       *)
AlikeInGroups == Permutations(Former \cap Latter)
=============================================================================
