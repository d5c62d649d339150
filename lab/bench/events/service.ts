/** The service of `nemcon bench --events`. Every way runs the same two statements for an event, in a local transaction. */

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { Pool, type PoolClient } from "pg";
import { connect } from "../../../client/index.ts";
import { enlist } from "../../../orm/index.ts";
import { ADD } from "../databases/accounts.ts";
import { inTransaction } from "../databases/service.ts";
import { reach } from "../load/turns.ts";
import { BATCH, EVENTS_IN_FLIGHT, OUTBOX, type OutboxFill, type EventTurn, type EventWay } from "./ways.ts";

export interface EventServicePlan {
  readonly url: string;
  /** null: the service has an inbox table, and no nemcon. */
  readonly coordinator: string | null;
  readonly records: number;
  readonly seed: number;
}

interface AccountEvent {
  readonly id: string;
  readonly number: number;
  readonly account: number;
}

/** The inbox's statements have names, so that sessions keep their plans. */
const RECORD = { name: "one", text: "INSERT INTO inbox (id) VALUES ($1) ON CONFLICT DO NOTHING" };
const RECORD_ALL = {
  name: "all",
  text: "INSERT INTO inbox (id) SELECT unnest($1::text[]) ON CONFLICT DO NOTHING RETURNING id",
};

function openService(plan: EventServicePlan) {
  const pool = new Pool({ connectionString: plan.url, max: EVENTS_IN_FLIGHT + 1, idleTimeoutMillis: 0 });
  const client = plan.coordinator === null ? null : connect(plan.coordinator.split(","));
  return { plan, pool, nemcon: client && { client, service: enlist(pool, { client, participant: "ledger" }) } };
}

let opened: ReturnType<typeof openService> | null = null;
let delivered: readonly AccountEvent[] = [];
const state = () => opened ?? assert.fail("the service is not open");
const nemcon = () => state().nemcon ?? assert.fail("the service is not enlisted");

/** @param choose returns the events that are new */
function applyEvents(
  choose: (session: PoolClient) => readonly AccountEvent[] | Promise<readonly AccountEvent[]>,
): Promise<void> {
  return inTransaction(state().pool, async (session) => {
    for (const { number, account } of await choose(session)) {
      await session.query(ADD, [1, account]);
      await session.query("INSERT INTO entry VALUES ($1, $2, 1)", [number, account]);
    }
    await session.query("COMMIT");
  });
}

async function eachInFlight(
  events: readonly AccountEvent[],
  handle: (event: AccountEvent) => Promise<void>,
): Promise<void> {
  const queue = events.values();
  const work = async (): Promise<void> => {
    for (const event of queue) await handle(event);
  };
  await Promise.all(Array.from({ length: EVENTS_IN_FLIGHT }, work));
}

function* batchesOf(events: readonly AccountEvent[]): Generator<readonly AccountEvent[]> {
  for (let at = 0; at < events.length; at += BATCH.events) yield events.slice(at, at + BATCH.events);
}

async function applyLane(events: readonly AccountEvent[]): Promise<void> {
  for (const batch of batchesOf(events))
    await applyEvents(async (session) => {
      const { rows } = await session.query<{ id: string }>({ ...RECORD_ALL, values: [batch.map(({ id }) => id)] });
      const recorded = new Set(rows.map(({ id }) => id));
      return batch.filter(({ id }) => recorded.has(id));
    });
}

function applyWithKeys(events: readonly AccountEvent[]): Promise<void> {
  return eachInFlight(events, async (event) => {
    const outcome = await nemcon().service.transact(() => applyEvents(() => [event]), { key: event.id });
    if (outcome.kind !== "committed") throw new Error(`an event has not committed: ${JSON.stringify(outcome)}`);
  });
}

const ways: Readonly<Record<EventWay, (events: readonly AccountEvent[]) => Promise<unknown>>> = {
  inbox: (events) =>
    eachInFlight(events, (event) =>
      applyEvents(async (session) =>
        (await session.query({ ...RECORD, values: [event.id] })).rowCount === 1 ? [event] : [],
      ),
    ),

  keyed: applyWithKeys,
  "keyed-production": applyWithKeys,

  // As in a topic, each account is in one lane, so that batches don't deadlock.
  "inbox-batches": (events) =>
    Promise.all(
      Map.groupBy(events, ({ account }) => account % BATCH.inFlight)
        .values()
        .map(applyLane),
    ),

  consume: (events) => {
    const left = new Set(events.map(({ number }) => number));
    const done = new AbortController();
    const options = { as: "ledger", lanes: BATCH.inFlight, signal: done.signal };
    return nemcon().service.consume<AccountEvent>("events", options, async (messages) => {
      await applyEvents(() => messages.map(({ body }) => body));
      for (const { body } of messages) left.delete(body.number);
      if (left.size === 0) done.abort();
    });
  },
};

export const methods = {
  reach,

  open: (plan: EventServicePlan): void => {
    opened = openService(plan);
  },

  /** Commits each row alone. @returns how long that took, in milliseconds */
  fillOutbox: async ({ url, table, topic, rows }: OutboxFill): Promise<number> => {
    const pool = new Pool({ connectionString: url, max: OUTBOX.writers });
    const insert = { name: table, text: `INSERT INTO ${table} (topic, message_key, body) VALUES ($1, $2, $3)` };
    let next = 0;
    const write = async (session: PoolClient): Promise<void> => {
      while (next < rows) {
        const body = { id: hash("md5", String(next)), number: next, account: next % 1_000 };
        next += 1;
        await session.query({ ...insert, values: [topic, String(body.account), JSON.stringify(body)] });
      }
      session.release();
    };
    const sessions = await Promise.all(Array.from({ length: OUTBOX.writers }, () => pool.connect()));
    const startMs = performance.now();
    await Promise.all(sessions.map(write));
    const elapsedMs = performance.now() - startMs;
    await pool.end();
    return elapsedMs;
  },

  /** Makes a turn's events, as their sender would. This is not measured. */
  deliver: async ({ way, first, count }: EventTurn): Promise<void> => {
    const { seed, records } = state().plan;
    delivered = Array.from({ length: count }, (_, at) => {
      const id = hash("md5", `${seed} ${first + at}`);
      return { id, number: first + at, account: 1 + (Number.parseInt(id.slice(0, 8), 16) % records) };
    });
    if (way !== "consume") return;
    for (const batch of batchesOf(delivered)) {
      const operations = batch.map((body) => ({ message: { topic: "events", key: String(body.account), body } }));
      const { kind } = await nemcon().client.submit({ branches: [{ participant: "ledger", operations }] });
      assert.equal(kind, "committed");
    }
  },

  handle: async ({ way }: EventTurn): Promise<void> => void (await ways[way](delivered)),

  /** Handles some events again, so that the books show a way that does not notice repeats. A topic has no repeats. */
  redeliver: async ({ way }: EventTurn): Promise<void> => {
    if (way !== "consume") await ways[way](delivered.slice(0, EVENTS_IN_FLIGHT));
  },
};
