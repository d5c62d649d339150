/**
 * Runs the contract against a service that joins on SQLite by parts. A file has one writer, so any request may wait or run
 * again, and the tables are compared with those of every serial order.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { connect, type Client } from "../../node/client/index.ts";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { takeMessages } from "../support/enlist/servers.ts";
import { shared } from "../support/shared.ts";
import { outboxDefinition } from "../support/outbox.ts";
import { eventually, Server } from "../support/processes/processes.ts";
import { rules, type ContractCase, type Implementation } from "./cases.ts";
import { PLANNED_ABORT, play, requestsOf, type Played } from "./play.ts";
import type { Puppet } from "./puppet.ts";
import { inDialect, RESET, SCHEMA, serialEnds, tablesIn } from "./serial.ts";
import { choicesOf } from "./suite.ts";

export interface PartsSite {
  readonly file: string;
  readonly participant: string;
  /** What a service gets as NEMCON_URL. */
  readonly url: string;
  readonly client: Client;
  readonly judge: Database.Database;
  readonly directory: string;
  close(): Promise<void>;
}

/** @returns a file with the contract's tables under `nemcon serve --parts allowed`, which the tests of a file share */
export function sharedPartsSite(): () => PartsSite {
  return shared("contract-parts", async () => {
    const directory = mkdtempSync(join(tmpdir(), "nemcon-parts-"));
    const [participant, file] = ["shop", join(directory, "shop.db")];
    new Database(file).exec(SCHEMA).exec(outboxDefinition("sqlite")).close();
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    const flags = ["--directory", join(directory, "c"), "--parts", "allowed", "--times-lock-wait-ms", "60000"];
    const server = new Server("serve", address, ["serve", `${participant}=${file}`, "--outbox", "outbox", ...flags]);
    if (!(await server.start())) throw new Error(`nemcon serve has ended:\n${server.stderr}`);
    const client = connect(address, { defaultTimeoutMs: 200_000 });
    await eventually("the file is served", () => client.query(participant, "SELECT 1").then(Boolean, () => false));
    const judge = new Database(file, { timeout: 60_000 });
    const close = async () => {
      client.close();
      judge.close();
      await server.kill();
      rmSync(directory, { recursive: true, force: true });
    };
    return { file, participant, url: `http://${address}`, client, judge, directory, close };
  });
}

async function run(site: PartsSite, puppet: Puppet, given: ContractCase, joined: readonly number[]): Promise<Played[]> {
  const { client, participant, judge } = site;
  judge.exec(RESET);
  // A request that is only slow is taken for a waiting one too, which gives another valid order. Messages need theirs.
  const patienceMs = given.sent !== undefined && requestsOf(given).length > 1 ? 1_000 : 40;
  const countWaiters = async (quietMs: number) => (quietMs < patienceMs ? 0 : Number.POSITIVE_INFINITY);
  const played = await play({ puppet, client, participant, isShared: false, countWaiters }, given, joined);
  await eventually("nothing is prepared", async () => judge.prepare("SELECT 1 FROM nemcon_held").get() === undefined);
  return played;
}

/** Parts take turns, so only a case with one request may abort, and only for what SQLite's dialect has left of it. */
function allowedCause(written: ContractCase, implementation: Implementation): string | null {
  const { aborts, steps } = written;
  const isUnchanged = inDialect(written).steps.every((step, at) => step === steps[at]);
  return aborts?.in.includes(implementation) && isUnchanged && requestsOf(written).length === 1 ? aborts.cause : null;
}

export interface PartsContract {
  /** Whose aborts apply. */
  readonly implementation: Implementation;
  /** Whether the puppet has the steps of rule 8. */
  readonly hasEffects: boolean;
  /** Takes some of a case's choices of requests with tickets. Default: all. */
  readonly choose?: (choices: number[][]) => readonly number[][];
}

/** @param puppet its transactions are immediate, and its busy timeout outlasts a test */
export function describeParts(site: () => PartsSite, puppet: () => Puppet, contract: PartsContract): void {
  const { implementation, hasEffects, choose = (all) => all } = contract;
  const cases = rules.flatMap((rule) => rule.cases).filter(({ database }) => database === undefined);

  test.for(cases.filter(({ sent }) => sent === undefined))("$case", async (written) => {
    const given = inDialect(written);
    const cause = allowedCause(written, implementation);
    for (const joined of choose(choicesOf(given))) {
      const played = await run(site(), puppet(), given, joined);
      const story = JSON.stringify({ joined, played });
      const aborted = played.find(({ outcome }) => outcome !== "committed" && outcome !== PLANNED_ABORT);
      if (aborted !== undefined) {
        expect(cause, `It must commit: ${story}`).not.toBeNull();
        expect(aborted.outcome).toMatch(new RegExp(cause!, "i"));
      }
      const ends = serialEnds(aborted === undefined ? given : { ...given, steps: [] }, joined);
      expect(ends, story).toContain(tablesIn(site().judge));
    }
  });

  if (!hasEffects) return;
  test.for(cases.filter(({ sent }) => sent !== undefined))("$case", async (given) => {
    const { client, participant, judge } = site();
    const story = JSON.stringify(await run(site(), puppet(), given, requestsOf(given)));
    await eventually(
      `${given.holds}: ${story}`,
      async () => judge.prepare(`SELECT ${given.holds}`).pluck().get() === 1,
    );
    await eventually("the outbox is empty", async () => judge.prepare("SELECT 1 FROM outbox").get() === undefined);
    expect(await takeMessages(client, participant), story).toEqual(given.sent);
  });
}
