/**
 * Everything that can go wrong in a simulated cluster, as data (protocols §0.1 W1–W3). A schedule lists its faults, a
 * report counts them, and a shrunk schedule keeps the few that are needed to break the rule.
 */

import type { MessageKind, NodeId } from "../../../protocols/index.ts";
import type { CrashPoint } from "./journal.ts";
import type { Tail } from "./disk.ts";

/** Times are virtual milliseconds from the start of the run. */
export type Fault =
  /** The process dies between two turns. After `downMs` it is started again. */
  | {
      readonly kind: "crash";
      readonly atMs: number;
      readonly node: NodeId;
      readonly tail: Tail;
      readonly downMs: number;
    }
  /** The process dies in the turn of its next forced write, or of a later one after `skip` others. */
  | {
      readonly kind: "crash at write";
      readonly atMs: number;
      readonly node: NodeId;
      readonly point: CrashPoint;
      readonly skip: number;
      readonly downMs: number;
    }
  /** The process dies after it has sent `skip` more frames: the other frames of that turn are never sent. */
  | {
      readonly kind: "crash at send";
      readonly atMs: number;
      readonly node: NodeId;
      readonly skip: number;
      readonly tail: Tail;
      readonly downMs: number;
    }
  /** The link is down, and both ends notice. */
  | { readonly kind: "cut"; readonly atMs: number; readonly a: NodeId; readonly b: NodeId; readonly forMs: number }
  /** The nodes on `side` have no link to any other node. */
  | { readonly kind: "partition"; readonly atMs: number; readonly side: readonly NodeId[]; readonly forMs: number }
  /**
   * When the next message of this kind is sent to the node, the message is lost and the node has no links for a while.
   */
  | {
      readonly kind: "cut at message";
      readonly atMs: number;
      readonly node: NodeId;
      readonly message: MessageKind;
      readonly forMs: number;
    }
  /** What `from` sends does not reach `to`, and neither notices. */
  | {
      readonly kind: "one-way";
      readonly atMs: number;
      readonly from: NodeId;
      readonly to: NodeId;
      readonly forMs: number;
    }
  /** Two nodes take each other for dead, but their messages still arrive. */
  | {
      readonly kind: "suspicion";
      readonly atMs: number;
      readonly a: NodeId;
      readonly b: NodeId;
      readonly forMs: number;
    }
  /** The process does nothing for a while, as in a long garbage collection or a stopped virtual machine. */
  | { readonly kind: "pause"; readonly atMs: number; readonly node: NodeId; readonly forMs: number }
  /** The process takes no turn for a while: messages wait in its queue. */
  | { readonly kind: "busy"; readonly atMs: number; readonly node: NodeId; readonly forMs: number }
  /** Every forced write takes `writeMs`. */
  | {
      readonly kind: "slow disk";
      readonly atMs: number;
      readonly node: NodeId;
      readonly forMs: number;
      readonly writeMs: number;
    }
  /** The process's clock runs at this rate from the start: 2 is twice as fast as real time. */
  | { readonly kind: "drift"; readonly atMs: 0; readonly node: NodeId; readonly rate: number }
  /** The wall clock is set forward or back. */
  | { readonly kind: "jump"; readonly atMs: number; readonly node: NodeId; readonly byMs: number }
  /**
   * The process dies, and is started with another directory: an empty one, or a copy made at `copiedAtMs`. Other nodes
   * must notice. The node stops when one does, and gets its own directory back when all faults stop.
   */
  | {
      readonly kind: "directory";
      readonly atMs: number;
      readonly node: NodeId;
      readonly copiedAtMs: number | null;
      readonly downMs: number;
    }
  /**
   * Every process dies at once, and all messages on their way are lost. One node starts again with a copy of its
   * directory that was made at `copiedAtMs`. The run ends when a node that has seen later rows refuses it.
   */
  | {
      readonly kind: "power cut";
      readonly atMs: number;
      readonly node: NodeId;
      readonly copiedAtMs: number;
      readonly tail: Tail;
      /** How long each node is down; coordinators come first in the list. */
      readonly downMs: readonly number[];
    }
  /**
   * An acceptor is lost for good, with everything that it had written. An operator puts another one in its place, under
   * a new name. Each coordinator is told `afterMs` after the one before it, or as soon as it can be (protocols §E.4,
   * §E.5).
   */
  | {
      readonly kind: "lost for good";
      readonly atMs: number;
      readonly node: NodeId;
      readonly by: NodeId;
      readonly afterMs: number;
    }
  /**
   * An operator stops the process: it accepts nothing new for `graceMs`, then writes what it has in memory, and ends.
   */
  | {
      readonly kind: "stop";
      readonly atMs: number;
      readonly node: NodeId;
      readonly graceMs: number;
      readonly downMs: number;
    }
  /** An acceptor gets another address. Each coordinator is told `afterMs` after the one before it. */
  | { readonly kind: "moved"; readonly atMs: number; readonly node: NodeId; readonly afterMs: number }
  /** A participant is lost for good, and a copy of its database serves in its place, under a new name. */
  | {
      readonly kind: "replaced";
      readonly atMs: number;
      readonly node: NodeId;
      readonly by: NodeId;
      /** Absent: the copy has all its data. */
      readonly copiedAtMs?: number;
    }
  /**
   * A participant is lost for good, and nothing replaces it. An operator retires it at each coordinator, `afterMs` after
   * the one before it, or as soon as it can be.
   */
  | { readonly kind: "retired"; readonly atMs: number; readonly node: NodeId; readonly afterMs: number }
  /** One message is lost, delayed or copied: the `number`-th from one node to another. */
  | {
      readonly kind: "message";
      readonly from: NodeId;
      readonly to: NodeId;
      readonly number: number;
      /** One delay in milliseconds for each copy that arrives; empty: the message is lost. */
      readonly delaysMs: readonly number[];
    };

/** The names of faults in reports. */
export const faultNames = [
  "crash",
  "crash at write",
  "torn write",
  "failed write",
  "crash at send",
  "lost tail",
  "cut",
  "partition",
  "cut at message",
  "one-way",
  "suspicion",
  "pause",
  "busy",
  "slow disk",
  "drift",
  "jump",
  "lost directory",
  "stale directory",
  "power cut",
  "lost for good",
  "stop",
  "moved",
  "replaced",
  "retired",
  "lost message",
  "copied message",
  "late message",
] as const;
export type FaultName = (typeof faultNames)[number];

/** A message that takes longer than this counts as late, in milliseconds. */
const LATE_MS = 20;

/** @returns all names under which a fault is counted */
export function namesOf(fault: Fault): FaultName[] {
  switch (fault.kind) {
    case "crash at write": {
      const { when, tail } = fault.point;
      const at = when === "torn" ? "torn write" : when === "failed" ? "failed write" : "crash at write";
      return tail === "lost" ? [at, "lost tail"] : [at];
    }
    case "crash":
    case "crash at send":
    case "power cut":
      return fault.tail === "lost" ? [fault.kind, "lost tail"] : [fault.kind];
    case "directory":
      return [fault.copiedAtMs === null ? "lost directory" : "stale directory"];
    case "message":
      if (fault.delaysMs.length === 0) return ["lost message"];
      if (fault.delaysMs.length > 1) return ["copied message"];
      return (fault.delaysMs[0] ?? 0) > LATE_MS ? ["late message"] : [];
    default:
      return [fault.kind];
  }
}

/** @returns whether the fault may have no effect on any transaction */
export function harmsNobody({ kind }: Fault): boolean {
  return kind === "moved" || kind === "replaced";
}

/** Whether the fault takes this node away for good. */
export function loses(fault: Fault, node: NodeId): boolean {
  return (
    (fault.kind === "replaced" || fault.kind === "retired" || fault.kind === "lost for good") && fault.node === node
  );
}

/** Describes a fault in one line. */
export function describeFault(fault: Fault): string {
  switch (fault.kind) {
    case "crash":
      return `${at(fault)}: ${fault.node} is killed${tailOf(fault.tail)}, and back after ${ms(fault.downMs)}`;
    case "crash at write": {
      const { when, tail } = fault.point;
      const where = {
        before: "before its next write",
        torn: "in its next write, of which a part reaches the disk",
        failed: "since its next write fails",
        after: "after its next write, before anything leaves",
      }[when];
      const skip = fault.skip === 0 ? "" : ` but ${fault.skip}`;
      return `${at(fault)}: ${fault.node} dies ${where}${skip}${tailOf(tail)}; it is back ${ms(fault.downMs)} after`;
    }
    case "crash at send":
      return `${at(fault)}: ${fault.node} dies when ${fault.skip} more frames have left${tailOf(fault.tail)}; it is back ${ms(fault.downMs)} after`;
    case "cut":
      return `${at(fault)}: the link of ${fault.a} and ${fault.b} is down for ${ms(fault.forMs)}`;
    case "partition":
      return `${at(fault)}: ${fault.side.join(", ")} can't reach the others, nor they ${fault.side.length === 1 ? "it" : "them"}, for ${ms(fault.forMs)}`;
    case "cut at message":
      return `${at(fault)}: the next ${fault.message} to ${fault.node} is lost, and ${fault.node} can't reach the others, nor they it, for ${ms(fault.forMs)}`;
    case "one-way":
      return `${at(fault)}: nothing from ${fault.from} reaches ${fault.to} for ${ms(fault.forMs)}`;
    case "suspicion":
      return `${at(fault)}: ${fault.a} and ${fault.b} take each other for dead for ${ms(fault.forMs)}`;
    case "pause":
      return `${at(fault)}: ${fault.node} stands still for ${ms(fault.forMs)}`;
    case "busy":
      return `${at(fault)}: ${fault.node} takes no turn for ${ms(fault.forMs)}, and what arrives waits`;
    case "slow disk":
      return `${at(fault)}: each write of ${fault.node} takes ${ms(fault.writeMs)}, for ${ms(fault.forMs)}`;
    case "drift":
      return `the clock of ${fault.node} runs at ${fault.rate.toFixed(2)} of its rate`;
    case "jump":
      return `${at(fault)}: the calendar of ${fault.node} jumps by ${ms(fault.byMs)}`;
    case "directory":
      return fault.copiedAtMs === null
        ? `${at(fault)}: ${fault.node} dies, and is started with an empty directory`
        : `${at(fault)}: ${fault.node} dies, and is started with a copy of its directory from ${ms(fault.copiedAtMs)}`;
    case "power cut":
      return `${at(fault)}: power fails everywhere${tailOf(fault.tail)}, and ${fault.node} comes back with a copy of its directory from ${ms(fault.copiedAtMs)}`;
    case "lost for good":
      return `${at(fault)}: ${fault.node} is lost for good; each coordinator is given ${fault.by} for it, ${ms(fault.afterMs)} after the one before`;
    case "stop":
      return `${at(fault)}: ${fault.node} is told to stop, ends ${ms(fault.graceMs)} after, and is back after ${ms(fault.downMs)}`;
    case "moved":
      return `${at(fault)}: ${fault.node} serves at another address; each coordinator is told ${ms(fault.afterMs)} after the one before`;
    case "replaced":
      return `${at(fault)}: ${fault.node} is lost for good, and ${fault.by} serves in its place with its data${fault.copiedAtMs === undefined ? "" : ` as of ${ms(fault.copiedAtMs)}`}`;
    case "retired":
      return `${at(fault)}: ${fault.node} is lost for good; each coordinator is told to retire it, ${ms(fault.afterMs)} after the one before`;
    case "message": {
      const what = `message ${fault.number} from ${fault.from} to ${fault.to}`;
      if (fault.delaysMs.length === 0) return `${what} is lost`;
      const [first = 0, ...others] = fault.delaysMs;
      return others.length === 0
        ? `${what} takes ${ms(first)}`
        : `${what} arrives after ${fault.delaysMs.map(ms).join(" and ")}`;
    }
    default:
      return fault satisfies never;
  }
}

function at({ atMs }: { readonly atMs: number }): string {
  return ms(atMs);
}

function ms(time: number): string {
  return `${Math.round(time)} ms`;
}

function tailOf(tail: Tail): string {
  return tail === "lost" ? " and loses what it had not forced" : "";
}
