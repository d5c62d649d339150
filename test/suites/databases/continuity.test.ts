/** How a participant tells its database from an older copy, by generations and marks on a real server (protocols §A.21). */

import { describe, expect, onTestFinished, test } from "vitest";
import type { DatabaseCopy } from "../../../participant/resources/external/lost-commits.ts";
import { Continuity, type ContinuityOptions } from "../../../participant/resources/sql-common/continuity.ts";
import type { RunStatements } from "../../../participant/resources/sql-common/server.ts";
import { isMissing, type DatabaseServer } from "../../support/database-servers.ts";
import { onEmptyServer } from "./empty-server.ts";
import { participantAt, sessionOf } from "./sql-parts.ts";

const OLDER = "an older copy of the database";
const SERVED = "not refused";

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  let database: DatabaseServer;
  onEmptyServer("postgres", async (empty) => (database = empty));

  /** A journal at generation 5 and row 20, and a database with these numbers in its table of nodes. */
  async function served(numbers: Partial<Record<"generation" | "row-" | "next" | "lost", number>>) {
    const { options, server, owner, journal, warnings } = participantAt(database.urlOf("postgres"));
    Object.assign(journal, { generation: 5, sequence: 20 });
    const { run, ask } = await sessionOf(server);
    await server.setUp(run);
    const nameOf = (row: string): string => (row === "generation" ? owner : row + owner.slice(0, 18));
    const set = (row: string, number: number) =>
      ask(`INSERT INTO nemcon.nodes VALUES ('${nameOf(row)}', '${row === "generation" ? owner : ""}', ${number})
        ON CONFLICT (owner) DO UPDATE SET generation = ${number}`);
    for (const [row, number] of Object.entries(numbers)) await set(row, number);
    const get = async (row: string) =>
      (await ask(`SELECT generation FROM nemcon.nodes WHERE owner = '${nameOf(row)}'`))[0];
    const listed: DatabaseCopy[] = [];
    const listLost = (copy: DatabaseCopy): string => `List ${listed.push(copy)}.`;
    const start = (more: Partial<ContinuityOptions> = {}) => new Continuity({ ...options, listLost, ...more });
    const mark = (id: string) => run(server.probeMark(id));
    async function prepare(id: string, name = `nc1:${owner}:${id}`): Promise<void> {
      await run(...server.begin(name), ...server.mark(name, id), server.prepare(name));
      onTestFinished(async () => void (await server.finish(run, name, "abort")));
    }
    /** A restore gives the journal a new owner. Its copy held these branches prepared at row 10. */
    const restore = (ids: string[], more = {}) =>
      start({
        owner: `new${owner.slice(3)}`,
        isRestored: true,
        reached: { owner, generation: 5 },
        expected: { owner, sequence: 10, ids },
        ...more,
      });
    /** Loses the connection at each read of the marks. */
    const losing: RunStatements = (...statements) =>
      statements[0]?.text.includes("nemcon.marks") ? Promise.reject(new Error("connection lost")) : run(...statements);
    return { owner, journal, warnings, listed, run, losing, ask, set, get, start, restore, mark, prepare };
  }

  /** The journal has recorded the commits of `early` at row 10, and of `late` at row 15. */
  const confirmedAfter = async (row: number) => [...(row < 10 ? ["early"] : []), ...(row < 15 ? ["late"] : [])];
  const verdictOf = (comparison: Promise<void>) => comparison.then(() => SERVED, String);

  test.each([
    ["has the marks of all later commits", { "row-": 9, next: 5 }, ["early", "late"], SERVED],
    ["lacks one of two marks", { "row-": 9, next: 5 }, ["early"], OLDER],
    ["lacks a mark, and has announced no generation", { "row-": 9 }, ["early"], OLDER],
    ["lacks only marks that were deleted", { "row-": 10, lost: 3 }, ["late"], SERVED],
    ["lacks only what an operator has accepted", { "row-": 3, lost: 10 }, ["late"], SERVED],
    ["was served only by a release without the sequence row", {}, [], SERVED],
    ["was served by such a release in between", { "row-": 9, next: 4 }, [], SERVED],
  ])("a database with the journal's generation that %s", async (_, numbers, marks, verdict) => {
    const { start, run, mark } = await served({ generation: 5, ...numbers });
    for (const id of marks) await mark(id);
    expect(await verdictOf(start({ confirmedAfter }).compareAnew(run))).toContain(verdict);
  });

  test("a loss is listed once, stays refused after a restart, and is served once an operator has accepted it", async () => {
    const { owner, start, run, ask, listed, mark, prepare, set, get } = await served({ generation: 5, "row-": 9 });
    await mark("early");
    await prepare("open");
    await prepare("foreign", `nc1:${"f".repeat(22)}:late`);
    const first = start({ confirmedAfter });
    await expect(first.compareAnew(run)).rejects.toThrow("List 1.");
    await expect(first.compareAnew(run)).rejects.toThrow("List 1.");
    expect(await get("lost")).toBe("20");
    const prepared = new Map([["open", `nc1:${owner}:open`]]);
    expect(listed).toEqual([{ sequence: 9, marks: new Set(["early"]), prepared, inherited: [] }]);
    const refusal = await verdictOf(start({ confirmedAfter }).compareAnew(run));
    await ask(/UPDATE .*?' /.exec(refusal)?.[0] ?? expect.unreachable());
    await first.compareAnew(run);
    await set("generation", 4);
    await expect(first.compare(run)).rejects.toThrow("List 3.");
  });

  test("a mark that has proven its commit may be deleted after the next generation", async () => {
    const { start, run, ask, mark, get, journal } = await served({ generation: 5, "row-": 10 });
    await mark("late");
    const continuity = start({ confirmedAfter });
    await continuity.compareAnew(run);
    await continuity.advance(run, () => false);
    expect([journal.generation, await get("generation"), await get("next"), await get("row-")]).toEqual([
      6,
      "6",
      "6",
      "20",
    ]);
    await ask("DELETE FROM nemcon.marks");
    expect(await verdictOf(continuity.compareAnew(run))).toBe(SERVED);
  });

  test("a copy whose generation is refused does not get the journal's row, and a closed journal is not written", async () => {
    const { start, run, get, set, journal } = await served({ generation: 4, "row-": 9 });
    await expect(start().advance(run, () => false)).rejects.toThrow("has changed");
    expect(await get("row-")).toBe("9");
    await set("generation", 5);
    await start().advance(run, () => true);
    expect(journal.generation).toBe(5);
  });

  test("a confirmed commit that is prepared again is committed, with or without a listener", async () => {
    for (const committed of [[] as string[], undefined]) {
      const { start, run, prepare } = await served({ generation: 5, "row-": 10 });
      await prepare("late");
      await start({ confirmedAfter, ...(committed && { onCommittedAgain: (id) => committed.push(id) }) }).compareAnew(
        run,
      );
      expect(committed).toEqual(committed && ["late"]);
    }
  });

  test("a lost connection proves nothing, and an older copy is refused even if its losses can't be listed", async () => {
    const { start, losing, set } = await served({ generation: 5, "row-": 9 });
    await expect(start({ confirmedAfter }).compareAnew(losing)).rejects.toThrow("connection lost");
    expect(await verdictOf(start().compareAnew(losing))).toBe(SERVED);
    await set("generation", 4);
    await expect(start().compare(losing)).rejects.toThrow(/older copy of the database.*connection lost/);
  });

  test.each([4, 6])(
    "the generation must rise at a start and after the generation %i, not for a reconnect",
    async (other) => {
      const { start, run, set, journal } = await served({ generation: 4 });
      journal.generation = 4;
      const continuity = start();
      await continuity.compareAnew(run);
      expect(continuity.mustAdvance).toBe(true);
      await continuity.advance(run, () => false);
      await continuity.compareAnew(run);
      expect(continuity.mustAdvance).toBe(false);
      await set("generation", other);
      await verdictOf(continuity.compareAnew(run));
      expect(continuity.mustAdvance).toBe(true);
    },
  );

  test.each([
    [{}, OLDER],
    [{ generation: 4 }, OLDER],
    [{ generation: 5 }, SERVED],
    [{ generation: 9 }, SERVED],
  ])("a restored journal of generation 5 meets a database with %o", async (numbers, verdict) => {
    const { restore, run, warnings } = await served(numbers);
    expect([await verdictOf(restore([]).compareAnew(run)), warnings]).toEqual([expect.stringContaining(verdict), []]);
  });

  test.each([
    ["prepared or marked", 11, ["prepared", "marked"], [], 0],
    ["absent from a dump of that time", 10, ["prepared", "marked", "absent"], [["absent"]], 0],
    ["absent from a database that has deleted marks since", 11, ["absent"], [], 1],
  ])("a restored journal expects branches that are %s", async (_, row, ids, lost, warned) => {
    const { restore, run, mark, prepare, listed, warnings } = await served({ generation: 5, "row-": row });
    await mark("marked");
    await prepare("prepared");
    expect(await verdictOf(restore(ids).compareAnew(run))).toContain(lost.length > 0 ? OLDER : SERVED);
    expect([listed.map(({ inherited }) => inherited), warnings.length]).toEqual([lost, warned]);
  });

  test("a new journal is warned of only if another one has served its participant here", async () => {
    const { restore, start, run, journal, warnings } = await served({});
    journal.generation = 0;
    await start().compareAnew(run);
    expect(warnings).toEqual([]);
    await restore([], { isRestored: undefined }).compareAnew(run);
    expect(warnings).toEqual([expect.stringContaining("with another journal")]);
  });

  test("a journal that must be the first refuses a served database, until the advised statement has run", async () => {
    const { restore, start, run, ask, journal } = await served({});
    journal.generation = 0;
    await start({ mustBeFirst: true }).compareAnew(run);
    const second = restore([], { isRestored: false, mustBeFirst: true });
    const refusal = await verdictOf(second.compareAnew(run));
    expect(refusal).toContain("would run committed keys again");
    await ask(/DELETE .*?' /.exec(refusal)?.[0] ?? expect.unreachable());
    expect(await verdictOf(second.compareAnew(run))).toBe(SERVED);
  });

  test("a used journal that meets another journal's database is told of its loss, and not to start afresh", async () => {
    const { restore, run } = await served({ generation: 2 });
    expect(await verdictOf(restore([], { mustBeFirst: true }).compareAnew(run))).toContain(OLDER);
  });

  test("a database counts as replaced only while it is behind, and only a local journal is offered a reset", async () => {
    const { start, run, set } = await served({ generation: 4 });
    expect(await verdictOf(start({ directory: undefined }).compare(run))).not.toContain("operator reset");
    const continuity = start({ directory: "data" });
    expect(continuity.isReplaced).toBe(false);
    expect(await verdictOf(continuity.compare(run))).toContain("operator reset data");
    expect(continuity.isReplaced).toBe(true);
    await set("generation", 5);
    await continuity.compare(run);
    expect(continuity.isReplaced).toBe(false);
  });
});
