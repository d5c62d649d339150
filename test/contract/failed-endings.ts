/**
 * Makes the statements fail that end a part, while its connection stays alive. A pool would lend that connection again,
 * and the next request's writes would then be lost or refused.
 */

import { once } from "node:events";
import { connect, createServer, type AddressInfo } from "node:net";
import { describe, expect, test } from "vitest";
import { until } from "../support/databases/cluster.ts";
import { callPuppet, type Puppet } from "./puppet.ts";
import type { SharedStage, StartPuppet } from "./suite.ts";

/** Every puppet's pool has so many connections. Requests that hold as many at once get all that the contract has used. */
const CONNECTIONS = 10;

/** The statements that fail on the wire of a puppet on PostgreSQL. */
const wires = new WeakMap<Puppet, { failing: RegExp[] }>();

// oxlint-disable-next-line no-control-regex
const KEPT_ROLLBACK = /P\0\0\0[^]([^\0]+)\0ROLLBACK\0/;

/** No setting makes PostgreSQL refuse a ROLLBACK, so the puppet gets a proxy that can misspell statements. */
export function overFaultyWire(start: StartPuppet): StartPuppet {
  return async (direct, ...rest) => {
    const wire = { failing: [] as RegExp[] };
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect({ host: "127.0.0.1", port: Number(new URL(direct).port), noDelay: true });
      // JDBC sends the text once, and then only a name.
      let keptName: string | undefined;
      near.on("data", (bytes: Buffer) => {
        const text = bytes.toString("latin1");
        const named = keptName === undefined ? -1 : text.indexOf(`\0${keptName}\0`);
        if (named >= 0 && wire.failing.includes(ROLLBACK)) bytes.write("X", named + 1);
        keptName = KEPT_ROLLBACK.exec(text)?.[1] ?? keptName;
        for (const statement of wire.failing) for (const { index } of text.matchAll(statement)) bytes.write("X", index);
        far.write(bytes);
      });
      far.on("error", String).pipe(near);
      near.on("error", String).on("close", () => far.destroy());
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const url = Object.assign(new URL(direct), { port: (server.address() as AddressInfo).port }).href;
    const started = await start(url, ...rest);
    const puppet = { origin: started.origin, close: () => started.close().finally(() => server.close()) };
    wires.set(puppet, wire);
    return puppet;
  };
}

const PREPARE = /PREPARE TRANSACTION/g;
const ROLLBACK = /ROLLBACK(?! TO)/gi;

/** @param stage its puppet was started by `overFaultyWire` */
export function describeFailedEndings(stage: SharedStage): void {
  const open = `SELECT state, query FROM pg_stat_activity
    WHERE datname = current_database() AND state LIKE 'idle in transaction%'`;

  describe("rule: no connection returns to its pool inside a transaction", () => {
    test.for([
      { name: "a PREPARE fails", status: 200, failing: [PREPARE] },
      { name: "a PREPARE fails, and so does its rollback", status: 200, failing: [PREPARE, ROLLBACK] },
      { name: "the rollback of a failed request fails", status: 500, failing: [ROLLBACK] },
      { name: "the rollback that follows a PREPARE fails", status: 200, failing: [ROLLBACK], mayCommit: true },
    ])("$name", async ({ status, failing, mayCommit = false }) => {
      const wire = wires.get(stage().puppet)!;
      const mend = () => void (wire.failing = []);
      const spoil = async () => void (wire.failing = failing);
      const hasCommitted = await runSpoiled(stage, status, { beforeEnd: spoil }, open).finally(mend);
      expect(hasCommitted && !mayCommit).toBe(false);
      await expectSoundPool(stage, hasCommitted);
    });
  });
}

/** The package runs the lists of its ticket's row, so a statement is misspelled there. */
export function describeFailedXaEndings(stage: SharedStage): void {
  const open = `SELECT xa_state FROM performance_schema.events_transactions_current JOIN performance_schema.threads
    USING (thread_id) WHERE processlist_db = DATABASE() AND state = 'ACTIVE' AND xa_state IN ('ACTIVE', 'IDLE')`;

  describe("rule: no connection returns to its pool inside a transaction", () => {
    test.for([
      { name: "an XA END fails", status: 200, list: "last", verb: "END" },
      { name: "an XA PREPARE fails", status: 200, list: "last", verb: "PREPARE" },
      { name: "the XA END of a failed request fails", status: 500, list: "abandon", verb: "END" },
      { name: "an XA ROLLBACK fails", status: 500, list: "abandon", verb: "ROLLBACK" },
    ])("$name", async ({ status, list, verb }) => {
      const spoil = async (ticket: string) => {
        const row = `hash = SHA2('${ticket}', 256)`;
        await stage().rows(`UPDATE nemcon_tickets SET ${list} = REPLACE(${list}, 'XA ${verb}', 'XA X') WHERE ${row}`);
        expect(await stage().rows(`SELECT 1 FROM nemcon_tickets WHERE ${row} AND ${list} LIKE '%XA X%'`)).toHaveLength(
          1,
        );
      };
      expect(await runSpoiled(stage, status, { beforeJoin: spoil }, open)).toBe(false);
      await expectSoundPool(stage, false);
    });
  });
}

interface Spoiling {
  beforeJoin?(ticket: string): Promise<void>;
  beforeEnd?(): Promise<void>;
}

/**
 * Runs a joined request that inserts 0, and waits until no session is inside a transaction.
 *
 * @param open lists the sessions that are
 * @returns whether the transaction has committed
 */
async function runSpoiled(stage: SharedStage, status: number, spoiling: Spoiling, open: string): Promise<boolean> {
  const { client, participant, puppet, rows, isIdle } = stage();
  await rows("DELETE FROM seen");
  const tx = await client.begin();
  const { ok } = await tx.on(participant).invite(async (ticket) => {
    await spoiling.beforeJoin?.(ticket);
    const post = (url: string, init: RequestInit) => fetch(url, { ...init, headers: { "nemcon-ticket": ticket } });
    return callPuppet(puppet, post, async (run) => {
      const { error } = await run("a INSERT INTO seen VALUES (0)");
      expect(error).toBeUndefined();
      await spoiling.beforeEnd?.();
      return status;
    });
  });
  // This precedes the abort, with which the participant would end the session on PostgreSQL.
  await until("no session is inside a transaction", async () => (await rows(open)).length === 0);
  const { kind } = await (ok ? tx.commit() : tx.abort());
  expect(kind).toBe(ok ? "committed" : "aborted");
  await until("the participant is idle", isIdle);
  return ok;
}

/** Plain requests write while all of them hold a connection. */
async function expectSoundPool(stage: SharedStage, hasCommitted: boolean): Promise<void> {
  const { puppet, rows } = stage();
  const numbers = Array.from({ length: CONNECTIONS }, (_, at) => at + 1);
  const allHold = Promise.withResolvers<void>();
  const errors: (string | undefined)[] = [];
  const write = (n: number) =>
    callPuppet(puppet, fetch, async (run) => {
      if (errors.push((await run(`a INSERT INTO seen VALUES (${n})`)).error) === CONNECTIONS) allHold.resolve();
      await allHold.promise;
      return 200;
    }).finally(allHold.resolve);
  await Promise.all(numbers.map(write));
  expect(errors.filter(Boolean)).toEqual([]);
  const seen = (await rows("SELECT n FROM seen ORDER BY n")).map(Number);
  expect(seen).toEqual(hasCommitted ? [0, ...numbers] : numbers);
}
