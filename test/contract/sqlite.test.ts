/**
 * The contract's cases for services on SQLite with their own connection. Any request may wait or run again here, so the
 * tables are compared with those of every serial order, which plain SQLite gives.
 */

import { describe, expect, test } from "vitest";
import { AMBIGUOUS_EFFECT } from "../../node/enlist/effects/local-effects.ts";
import { rules, type ContractCase } from "./cases.ts";
import { PLANNED_ABORT, play, requestsOf } from "./play.ts";
import { sqlitePuppets } from "./puppets/sqlite.ts";
import { inDialect, RESET, SCHEMA, serialEnds, tablesIn } from "./serial.ts";
import { choicesOf } from "./suite.ts";
import { sharedOrms, takeMessages } from "../support/enlist/servers.ts";
import { shared } from "../support/shared.ts";
import { coveredWith } from "../support/counts.ts";
import { openSite } from "../support/enlist/sqlite-site.ts";

const need = sharedOrms("knex", "typeorm");
const site = shared("contract-sqlite", () => openSite(SCHEMA));
const cases = rules.flatMap((rule) => rule.cases).filter(({ database }) => database === undefined);
/** An ORM hides who sends a raw BEGIN, so nothing proves whose effects its rollback undoes, and the request is refused. */
const UNDOES_EFFECTS =
  /^(a local rollback drops its|a rollback to a savepoint drops the|after-commit work sees the commit)/;

describe.each(Object.entries(sqlitePuppets))("%s", (name, start) => {
  const puppet = shared(`puppet-${name}`, () =>
    start(site().file, { client: site().client, participant: "shop" }, need),
  );

  async function run(given: ContractCase, joined: readonly number[]) {
    const { client, judge, settled } = site();
    judge.exec(RESET);
    // A request that is only slow is taken for a waiting one too, which gives another valid order. Messages need theirs.
    const patienceMs = given.sent !== undefined && given.retried === true ? 1_000 : 40;
    const countWaiters = async (quietMs: number) => (quietMs < patienceMs ? 0 : Number.POSITIVE_INFINITY);
    const played = await play(
      { puppet: puppet(), client, participant: "shop", isShared: false, countWaiters },
      given,
      joined,
    );
    await settled();
    return played;
  }

  test.for(cases.filter(({ sent }) => sent === undefined).map(inDialect))("$case", async (given) => {
    // TypeORM itself has one connection for all requests without a ticket, and would nest their transactions.
    const choices = choicesOf(given).filter(
      ({ length }) => name !== "typeorm" || requestsOf(given).length - length < 2,
    );
    for (const joined of coveredWith(name, Object.keys(sqlitePuppets), choices)) {
      const played = await run(given, joined);
      const story = JSON.stringify({ joined, played });
      const aborted = played.find(({ outcome }) => outcome !== "committed" && outcome !== PLANNED_ABORT);
      const cause = given.aborts?.in.includes("mysql") === true ? given.aborts.cause : "^none$";
      expect(aborted?.outcome ?? "none", story).toMatch(new RegExp(`${cause}|^none$`));
      const ends = serialEnds(aborted === undefined ? given : { ...given, steps: [] }, joined);
      expect(ends, story).toContain(tablesIn(site().judge));
    }
  });

  test.for(cases.filter(({ sent }) => sent !== undefined))("$case", async (given) => {
    const [first] = await run(given, requestsOf(given));
    const sent = await takeMessages(site().client, "shop");
    if (name !== "open" && UNDOES_EFFECTS.test(given.case)) {
      expect([first?.outcome, sent]).toEqual([expect.stringContaining(AMBIGUOUS_EFFECT), []]);
      // Only the work for an abort may have written.
      expect(site().rows("SELECT n FROM seen WHERE n NOT IN (100, 1000)")).toEqual([]);
      return;
    }
    expect(sent).toEqual(given.sent);
    await expect.poll(() => site().rows(`SELECT ${given.holds}`)).toEqual([[1]]);
  });
});
