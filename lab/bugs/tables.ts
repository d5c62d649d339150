/** Planted bugs in how a participant keeps nemcon's own tables: idempotency keys, messages, consumers and locks. */

import { MessageOrder, type TableChange } from "../../participant/tables/index.ts";
import type { TransactionId } from "../../protocols/index.ts";
import { isInStream } from "../../sidecar/relay/positions.ts";
import type { ResourceAnswer, ResourceCall } from "../../runtime/engine/index.ts";
import type { StoredMessage } from "../../runtime/base/values/index.ts";
import { FakeResource } from "../simulate/world/resource.ts";
import { changedTables, type SimulatedTables, type SimulatedTopic } from "../simulate/world/tables.ts";
import { operations, packRedo, unpacked, unpackRedo } from "../simulate/world/work.ts";
import type { Bug } from "./bug.ts";

export const tableBugs: readonly Bug[] = [
  {
    name: "mark-after-effect",
    what: "an idempotency key is written after the changes that it stands for, and a crash comes between",
    protocol: "2pc",
    ports: { resource: markedLater() },
    workload: "messages",
    seenBy: ["taken keys", "one effect per key"],
  },
  {
    name: "mark-unlocked",
    what: "a prepared branch does not lock its idempotency key again after a restart",
    protocol: "2pc",
    ports: { resource: withoutKeyAfterRestart() },
    workload: "messages",
    seenBy: ["taken keys", "one effect per key"],
  },
  {
    name: "key-freed-in-doubt",
    what: "an idempotency key is free as soon as its branch has voted",
    protocol: "2pc",
    ports: { resource: freeingVotedKeys() },
    workload: "messages",
    seenBy: ["taken keys", "one effect per key"],
  },
  {
    name: "home-not-awaited",
    what: "a request goes on without the home of its key while that is down",
    protocol: "2pc",
    ports: {
      keyedBranches: (branches, isLinked) =>
        branches.filter(({ participant, work }) => unpacked(work()).work !== "" || isLinked(participant)),
    },
    workload: "messages",
    seenBy: ["one effect per key"],
  },
  {
    name: "abort-hides-commit",
    what: "a function with a key is told its own abort, though an earlier run has committed",
    protocol: "2pc",
    ports: { changeKeys: (keys) => void (keys.insteadOfAbort = () => Promise.resolve(null)) },
    workload: "messages",
    seenBy: ["equal answers"],
  },
  {
    name: "position-at-prepare",
    what: "a message gets its position when its branch prepares, and not when it commits",
    protocol: "2pc",
    ports: { resource: numberingEarly() },
    workload: "messages",
    seenBy: ["message positions", "taken once"],
  },
  {
    name: "position-in-memory",
    what: "the last position of a topic is kept in memory, and begins anew in a restart",
    protocol: "2pc",
    ports: { resource: numberingInMemory() },
    workload: "messages",
    seenBy: ["message positions"],
  },
  {
    name: "position-of-kept",
    what: "a message gets the position after the last kept message, although handled messages are deleted",
    protocol: "2pc",
    ports: { resource: numberingKept() },
    workload: "messages",
    seenBy: ["message positions"],
  },
  {
    name: "order-of-arrival",
    what: "messages with one key get their positions as their decisions arrive",
    protocol: "2pc",
    ports: { resource: holdingNothing() },
    workload: "messages",
    seenBy: ["message order"],
  },
  {
    name: "cursor-not-compared",
    what: "a consumer is moved wherever it stands",
    protocol: "2pc",
    ports: { resource: takingAnyway() },
    workload: "messages",
    seenBy: ["taken once"],
  },
  {
    name: "position-of-any-source",
    what: "a relay takes a position in its stream for that of its source's successor, too",
    protocol: "2pc",
    ports: {
      isInStream: (marks, source, lane, message) =>
        isInStream(marks, source, lane, { ...message, committedAt: new Date(0) }),
    },
    workload: "messages",
    seenBy: ["relayed once"],
  },
  {
    name: "token-not-kept",
    what: "a participant compares the token of a lock, and does not remember it",
    protocol: "2pc",
    ports: { resource: without("fences") },
    workload: "messages",
    seenBy: ["fencing"],
  },
  {
    name: "lock-not-kept",
    what: "who holds a lock, and with which token, is forgotten in a restart",
    protocol: "2pc",
    ports: { resource: forgettingLocks() },
    workload: "messages",
    seenBy: ["fencing"],
  },
];

type Planted = typeof FakeResource;

function markedLater(): Planted {
  return class extends FakeResource {
    private readonly later = new Map<TransactionId, readonly TableChange[]>();

    protected override tablesWith(own: readonly TableChange[], id: TransactionId): SimulatedTables {
      const isKey = ({ table }: TableChange): boolean => table === "keys";
      this.later.set(id, own.filter(isKey));
      return super.tablesWith(
        own.filter((change) => !isKey(change)),
        id,
      );
    }

    override applied(): void {
      for (const [id, keys] of this.later)
        this.disk.image = { ...this.disk.image, tables: changedTables(this.disk.image.tables, keys, id, this.ageMs) };
      this.later.clear();
      super.applied();
    }
  };
}

function withoutKeyAfterRestart(): Planted {
  return class extends FakeResource {
    override execute(calls: readonly ResourceCall[]): (ResourceAnswer | null)[] {
      return super.execute(
        calls.map((call) => {
          if (call.request.act !== "adopt") return call;
          const { rows = [], ...redo } = unpackRedo(call.request.redo);
          const others = rows.filter(([name]) => !name.startsWith("keys"));
          return { ...call, request: { act: "adopt", redo: packRedo({ ...redo, rows: others }) } };
        }),
      );
    }
  };
}

function freeingVotedKeys(): Planted {
  return class extends FakeResource {
    override execute(calls: readonly ResourceCall[]): (ResourceAnswer | null)[] {
      const answers = super.execute(calls);
      for (const { prepared, rows } of this.branches.values())
        if (prepared) for (const name of rows.keys()) if (name.startsWith("keys")) rows.delete(name);
      return answers;
    }
  };
}

function holdingNothing(): Planted {
  return class extends FakeResource {
    protected override readonly order = Object.assign(new MessageOrder(), { holds: () => false });
  };
}

/** Messages get the position that `next` says. */
function numbering(
  topics: SimulatedTables["topics"],
  own: readonly TableChange[],
  transaction: TransactionId,
  next: (topic: string, known: SimulatedTopic) => number,
): SimulatedTables["topics"] {
  const changed = new Map(topics);
  for (const change of own) {
    if (change.table !== "messages") continue;
    const { topic, key, body } = change.message;
    const known = changed.get(topic) ?? { last: 0, messages: new Map<number, StoredMessage>() };
    const position = next(topic, known);
    const messages = new Map(known.messages).set(position, { position, key, body, transaction, atMs: 0 });
    changed.set(topic, { last: Math.max(position, known.last), messages });
  }
  return changed;
}

function numberingEarly(): Planted {
  return class extends FakeResource {
    private readonly drawn = new Map<string, number>();
    private readonly positions = new Map<TransactionId, number[]>();

    override execute(calls: readonly ResourceCall[]): (ResourceAnswer | null)[] {
      const answers = super.execute(calls);
      for (const [id, { prepared, own }] of this.branches) {
        if (!prepared || this.positions.has(id)) continue;
        const messages = own.flatMap((change) => (change.table === "messages" ? [change.message] : []));
        this.positions.set(
          id,
          messages.map(({ topic }) => {
            const { last = 0 } = this.disk.image.tables.topics.get(topic) ?? {};
            const position = Math.max(last, this.drawn.get(topic) ?? 0) + 1;
            this.drawn.set(topic, position);
            return position;
          }),
        );
      }
      return answers;
    }

    protected override tablesWith(own: readonly TableChange[], id: TransactionId): SimulatedTables {
      const positions = [...(this.positions.get(id) ?? [])];
      const { topics } = this.disk.image.tables;
      return {
        ...super.tablesWith(own, id),
        topics: numbering(topics, own, id, (_topic, { last }) => positions.shift() ?? last + 1),
      };
    }
  };
}

function numberingInMemory(): Planted {
  return class extends FakeResource {
    private readonly last = new Map<string, number>();

    protected override tablesWith(own: readonly TableChange[], id: TransactionId): SimulatedTables {
      const { topics } = this.disk.image.tables;
      const next = (topic: string): number => {
        const position = (this.last.get(topic) ?? 0) + 1;
        this.last.set(topic, position);
        return position;
      };
      return { ...super.tablesWith(own, id), topics: numbering(topics, own, id, next) };
    }
  };
}

function numberingKept(): Planted {
  return class extends FakeResource {
    protected override tablesWith(own: readonly TableChange[], id: TransactionId): SimulatedTables {
      const tables = super.tablesWith(own, id);
      const cursors = [...tables.rows].filter(([name]) => name.startsWith("cursors"));
      const taken = Math.min(...cursors.map(([, values]) => (values as { readonly position: number }).position));
      const kept = new Map(
        [...this.disk.image.tables.topics].map(([topic, { messages }]) => {
          const left = new Map([...messages].filter(([position]) => cursors.length === 0 || position > taken));
          return [topic, { last: Math.max(0, ...left.keys()), messages: left }] as const;
        }),
      );
      return { ...tables, topics: numbering(kept, own, id, (_topic, { last }) => last + 1) };
    }
  };
}

function takingAnyway(): Planted {
  return class extends FakeResource {
    override execute(calls: readonly ResourceCall[]): (ResourceAnswer | null)[] {
      return calls.flatMap((call) => {
        const { request } = call;
        const work = request.act === "work" || request.act === "prepare" ? request.work : null;
        const list = work === null ? [] : operations(unpacked(work).work);
        const { image } = this.disk;
        const rows = new Map(image.tables.rows);
        for (const operation of list)
          if (operation.kind === "take") {
            const { topic, consumer, lane, after } = operation;
            rows.set(["cursors", topic, consumer, lane].join("\0"), { position: after, failures: 0 });
          }
        this.disk.image = { ...image, tables: { ...image.tables, rows } };
        const answers = super.execute([call]);
        this.disk.image = image;
        return answers;
      });
    }
  };
}

function without(table: TableChange["table"]): Planted {
  return class extends FakeResource {
    protected override tablesWith(own: readonly TableChange[], id: TransactionId): SimulatedTables {
      return super.tablesWith(
        own.filter((change) => change.table !== table),
        id,
      );
    }
  };
}

function forgettingLocks(): Planted {
  return class extends FakeResource {
    override restored(): void {
      const { image } = this.disk;
      const rows = new Map([...image.tables.rows].filter(([name]) => !name.startsWith("locks")));
      this.disk.image = { ...image, tables: { ...image.tables, rows } };
      super.restored();
    }
  };
}
