/** Rebuilds an engine's state from the entries of its journal. */

import { unreachable, type TransactionId } from "../../protocols/index.ts";
import type { SequenceMap } from "../base/packing/index.ts";
import type { ClusterRegistry } from "./cluster/registry.ts";
import type { Entry } from "./entry.ts";
import type { Instance } from "./instance.ts";
import type { Outcomes } from "./outcomes/outcomes.ts";
import type { Clock } from "./ports.ts";

export interface ReplayedState {
  readonly instances: SequenceMap<TransactionId, Instance>;
  readonly outcomes: Outcomes;
  readonly cluster: ClusterRegistry;
  readonly clock: Pick<Clock, "calendarMs">;
}

/** @param sequence of the entry's row */
export function replay({ instances, outcomes, cluster, clock }: ReplayedState, entry: Entry, sequence: number): void {
  switch (entry.kind) {
    case "record": {
      const instance = instances.get(entry.transaction);
      if (instance !== undefined) instance.records = [...instance.records, entry.record];
      else {
        const { transaction: id, protocol, record } = entry;
        instances.set(id, {
          id,
          protocol,
          state: null,
          ended: false,
          records: [record],
          sequence,
          timers: [],
          sinceMs: clock.calendarMs(),
          began: 0,
        });
      }
      return;
    }
    case "closed":
      instances.delete(entry.transaction);
      outcomes.add(entry.transaction, {
        protocol: entry.protocol,
        closed: entry.outcome,
        atMs: entry.atMs,
        sequence,
      });
      return;
    case "dropped":
      instances.delete(entry.transaction);
      return;
    case "watermark":
      outcomes.note(entry.coordinator, entry.below, entry.except, sequence);
      return;
    case "convoy":
      outcomes.noteConvoy(entry, sequence);
      return;
    case "forgotten":
      outcomes.noteForgotten(entry.through, entry.byAcceptors);
      return;
    case "peer":
      cluster.peers.all.set(entry.node, {
        role: entry.role,
        log: entry.log,
        incarnation: entry.incarnation,
        boot: entry.boot,
        sequence: entry.sequence,
        row: sequence,
      });
      return;
    case "heard": {
      const peer = cluster.peers.all.get(entry.node);
      if (peer !== undefined) cluster.peers.all.set(entry.node, { ...peer, sequence: entry.sequence });
      return;
    }
    case "group":
      cluster.groups.set(entry.version, { entry, row: sequence });
      return;
    case "service":
      cluster.services.keep(entry, sequence);
      return;
    default:
      unreachable(entry);
  }
}
