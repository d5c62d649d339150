/** Who has the file's write lock, and who waits for it: a resource on a real journal, in virtual time. */

import { realpathSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { SeededRandom } from "../../../../lab/index.ts";
import {
  BUSY_WRITER,
  GAP_MS,
  HoldBudget,
  LONGEST_HOLD_MS,
  RARE_WRITER,
} from "../../../../participant/resources/sqlite/write-turns/hold-budget.ts";
import { REPEAT_MS } from "../../../../participant/resources/sqlite/write-turns/locked-out.ts";
import { openSqliteResource } from "../../../../participant/resources/sqlite/index.ts";
import type { ResourceRequest } from "../../../../protocols/index.ts";
import type { ResourceHost } from "../../../../runtime/engine/index.ts";
import { openJournal } from "../../../../runtime/journal/index.ts";
import { packWork } from "../../../../runtime/base/values/index.ts";
import { WriteClaim, WriteLock } from "../../../../runtime/databases/write-turns/index.ts";
import { coordinatorOptions, temporaryDirectory } from "../../../runtime/journal/journals.ts";
import { byTier, firstSeed } from "../../../support/counts.ts";
import { id, sql, voteOf } from "./bench.ts";

const pass = (ms: number) => void vi.advanceTimersByTime(ms);
const call = (began: number, request: ResourceRequest) => ({ transaction: id(began), began, mayWait: true, request });

function useVirtualTime() {
  vi.useFakeTimers().advanceTimersByTime(100_000);
  onTestFinished(() => void vi.useRealTimers());
}

function open() {
  useVirtualTime();
  const directory = realpathSync(temporaryDirectory());
  const file = join(directory, "shop.db");
  const other = new Database(file, { timeout: 0 }).exec(`PRAGMA synchronous = OFF;
    CREATE TABLE sale (id INTEGER PRIMARY KEY); CREATE TABLE refund (id INTEGER PRIMARY KEY); CREATE TABLE visit (n)`);
  // A wait in SQLite's busy handler would outlast the test.
  const { journal } = openJournal({
    ...coordinatorOptions(directory),
    file,
    own: false,
    role: "participant",
    busyMs: 4e6,
    faults: { noSync: true },
  });
  const resource = openSqliteResource({
    file,
    journalDatabase: journal.database,
    holdsWriteLock: true,
    onOutsideWrite: () => undefined,
  });
  onTestFinished(() => [other, resource, journal].forEach((each) => void each.close()));
  const ready: string[] = [];
  journal.setGuard(resource.guard);
  resource.attach({ ready: (transaction) => void ready.push(transaction) } as ResourceHost);
  resource.restored();
  const write = (inside: () => unknown = () => undefined) => {
    expect(journal.tryLock("transact")).toBe(true);
    journal.transact(() => {
      inside();
      return { entries: [], force: true };
    });
  };
  const insert = (number: number, table = "sale") => packWork(sql(`INSERT INTO ${table} SELECT ${number}`));
  const work = (number: number) =>
    voteOf(resource.execute([call(number, { act: "work", item: 1, work: insert(number) })])[0]!);
  const vote = (number: number, table?: string) => {
    const said = voteOf(resource.execute([call(number, { act: "prepare", work: insert(number, table) })])[0]!);
    if (said === "yes") write(() => resource.confirm([id(number)]));
    return said;
  };
  const commit = (number: number) => {
    write(() => resource.apply([call(number, { act: "commit" })]));
    resource.applied();
  };
  const abort = (number: number) => {
    resource.apply([call(number, { act: "abort" })]);
    resource.applied();
  };
  const isHeld = () => {
    try {
      other.exec("BEGIN IMMEDIATE; ROLLBACK");
      return false;
    } catch {
      return true;
    }
  };
  /** Keeps some branch prepared. @returns when a vote was first postponed; null: none was */
  const saturate = (forMs: number) => {
    vote(1);
    for (let number = 1; number * 50 <= forMs; number += 1) {
      pass(50);
      const said = vote(number + 1);
      commit(number);
      if (said === "later") return number * 50;
    }
    return null;
  };
  const claim = new WriteClaim(file, "participant");
  return { file, other, journal, resource, ready, claim, write, work, vote, commit, abort, isHeld, saturate };
}

describe("the participant keeps the lock", () => {
  test("from the first vote to the last commit, also across its own work and new tables", () => {
    const { work, vote, commit, isHeld } = open();
    expect([work(1), isHeld(), vote(2), isHeld()]).toEqual(["ok", false, "yes", true]);
    expect([work(3), isHeld(), vote(4, "refund")]).toEqual(["ok", true, "yes"]);
    commit(4);
    expect(isHeld()).toBe(true);
    commit(2);
    expect(isHeld()).toBe(false);
  });

  test("until the guards of an aborted branch are gone from the file", () => {
    const { vote, abort, write, journal, isHeld } = open();
    vote(1);
    abort(1);
    journal.tryLock("flush");
    journal.flush();
    expect([isHeld(), journal.database.inTransaction]).toEqual([true, false]);
    write();
    expect(isHeld()).toBe(false);
  });

  test("for a second for a branch in doubt, and after that only for younger ones", () => {
    const { vote, commit, write, isHeld } = open();
    vote(1);
    pass(LONGEST_HOLD_MS - 1);
    write();
    expect(isHeld()).toBe(true);
    pass(1);
    expect([isHeld(), vi.getTimerCount()]).toEqual([false, 0]);
    pass(1_000);
    expect([vote(2), isHeld()]).toEqual(["yes", true]);
    commit(2);
    expect(isHeld()).toBe(false);
  });

  test("from a submit's first read to its vote, beside a busy writer", () => {
    const { other, resource, vote, commit, write, isHeld } = open();
    vote(1);
    commit(1);
    other.exec("INSERT INTO visit VALUES (1)");
    write();
    const request = { act: "prepare", work: packWork(sql("DELETE FROM sale WHERE id = 1")) } as const;
    const submit = () => voteOf(resource.execute([call(2, request)])[0]!);
    other.exec("BEGIN IMMEDIATE");
    expect(submit()).toBe("later");
    other.exec("COMMIT");
    pass(10);
    expect([submit(), isHeld()]).toEqual(["yes", true]);
  });

  test("again as soon as a writer that has slipped in is done", () => {
    const { other, resource, journal, vote, isHeld } = open();
    vote(1);
    resource.guard.beginAtOnce();
    journal.database.exec("COMMIT");
    other.exec("BEGIN IMMEDIATE");
    resource.guard.unlocked();
    other.exec("COMMIT");
    pass(1);
    expect(isHeld()).toBe(true);
  });

  test("until it stops", () => {
    const { vote, resource, isHeld } = open();
    vote(1);
    resource.close();
    expect([isHeld(), vi.getTimerCount()]).toEqual([false, 0]);
  });

  test("for a second under steady load, and postpones no vote on a file without other writers", () => {
    const { saturate, isHeld } = open();
    expect([saturate(LONGEST_HOLD_MS + 100), isHeld()]).toEqual([null, false]);
  });

  test("without gaps for the commit of nemcon's own triggers", () => {
    const { write, saturate, ready } = open();
    write();
    saturate(LONGEST_HOLD_MS);
    pass(2 * GAP_MS);
    expect(ready).toEqual([]);
  });

  test("with gaps that outlast a busy handler's sleep, once another program has written", () => {
    const { other, work, write, saturate, isHeld, ready } = open();
    // The table gets its triggers.
    work(9_999);
    write();
    other.exec("INSERT INTO visit VALUES (1)");
    expect(saturate(LONGEST_HOLD_MS)).toBe(BUSY_WRITER.gapAfterMs);
    pass(110);
    expect([isHeld(), ready]).toEqual([false, []]);
    pass(20);
    expect(ready).toHaveLength(1);
  });
});

describe("a gap", () => {
  /** Uses the file until a gap is due. */
  function usableMs(budget: HoldBudget) {
    budget.noteUse(true);
    let ms = 0;
    for (; ms < 5_000 && !budget.wantsGap(); ms += 10) pass(10);
    return ms;
  }

  test.for([
    [0, false, BUSY_WRITER.gapAfterMs],
    [0, true, RARE_WRITER.gapAfterMs],
    [BUSY_WRITER.seenWithinMs, false, RARE_WRITER.gapAfterMs],
    [RARE_WRITER.seenWithinMs, false, 5_000],
  ] as const)("for a writer of %i ms ago (with claims: %s) is due after %i ms", ([agoMs, claims, dueMs]) => {
    useVirtualTime();
    const budget = new HoldBudget();
    budget.noteWriter();
    if (claims) budget.noteClaim();
    pass(agoMs);
    expect(usableMs(budget)).toBe(dueMs);
    budget.noteUse(false);
    pass(GAP_MS / 2);
    budget.wantsGap();
    pass(GAP_MS / 2);
    expect(usableMs(budget)).toBe(dueMs);
  });

  test.for([
    [10, false],
    [1, true],
  ] as const)("with %i ms free after each 30 ms is needed: %s", ([freeMs, isNeeded]) => {
    useVirtualTime();
    const budget = new HoldBudget();
    budget.noteWriter();
    for (let round = 0; round < 20; round += 1) {
      budget.noteUse(true);
      pass(30);
      budget.noteUse(false);
      pass(freeMs);
    }
    expect(budget.wantsGap()).toBe(isNeeded);
  });
});

describe("while another program has the lock", () => {
  test.for(["nothing", "a table's first use", "a new schema"])("work waits, also after %s", (change) => {
    const { other, work, ready, claim, isHeld } = open();
    if (change !== "a table's first use") work(9);
    if (change === "a new schema") other.exec("ALTER TABLE visit ADD more");
    other.exec("BEGIN IMMEDIATE");
    expect([work(1), work(2), vi.getTimerCount()]).toEqual(["later", "later", 1]);
    pass(100);
    expect([ready, claim.isActive]).toEqual([[], true]);
    other.exec("COMMIT");
    expect(work(3)).toBe("later");
    pass(10);
    expect([ready, isHeld()]).toEqual([[1, 2, 3].map(id), true]);
    expect([work(1), work(2), work(3), isHeld(), claim.isActive]).toEqual(["ok", "ok", "ok", false, false]);
  });

  test("work waits if the schema has changed within its turn", () => {
    const { other, resource, work } = open();
    work(9);
    const tryBegin = vi.spyOn(WriteLock.prototype, "tryBegin").mockImplementation(function (this: WriteLock) {
      tryBegin.mockRestore();
      other.exec("ALTER TABLE visit ADD more; BEGIN IMMEDIATE");
      return this.tryBegin();
    });
    const request = { act: "work", item: 1, work: packWork(sql("INSERT INTO sale SELECT random()")) } as const;
    expect(resource.execute([call(1, request), call(2, request)])).toEqual([{ kind: "later" }, { kind: "later" }]);
    other.exec("COMMIT");
    pass(10);
    expect(work(1)).toBe("ok");
  });

  test("each call fails after a second of its own", () => {
    const { other, work, ready } = open();
    other.exec("BEGIN IMMEDIATE");
    const answers = Array.from({ length: 6 }, () => {
      const answer = work(1);
      pass(REPEAT_MS + 20);
      return answer;
    });
    expect([answers.join(), ready.length]).toEqual(["later,later,later,later,RESOURCE_FAILED,later", 5]);
  });

  test("the work of an aborted branch waits no more", () => {
    const { other, work, abort, ready, isHeld } = open();
    other.exec("BEGIN IMMEDIATE");
    work(1);
    abort(1);
    other.exec("COMMIT");
    pass(10);
    expect([ready, isHeld()]).toEqual([[], false]);
  });

  test("the work of a branch that loses to that program's write is still answered", () => {
    const { other, resource, work, ready } = open();
    work(1);
    work(2);
    other.exec("BEGIN IMMEDIATE; INSERT INTO sale VALUES (1)");
    expect(work(1)).toBe("later");
    other.exec("COMMIT");
    // Any call that needs no lock makes the participant look at the file.
    resource.execute([call(2, { act: "prepare", work: null })]);
    pass(10);
    expect([ready, work(1)]).toEqual([[id(1)], "CONFLICT"]);
  });

  test("the journal says so at once, and claims the next turn", () => {
    const { other, journal, write, claim } = open();
    other.exec("BEGIN IMMEDIATE; CREATE TABLE more (n)");
    expect([journal.tryLock("transact"), journal.tryLock("flush"), claim.isActive]).toEqual([false, false, true]);
    other.exec("COMMIT");
    write();
    expect(claim.isActive).toBe(false);
  });
});

const seeds = Array.from({ length: byTier({ quick: 3, ci: 3, soak: 200 }) }, (_, at) => firstSeed + at);

test.for(seeds)("every call that is put off is asked for again, whatever happens to its branch (SEED=%i)", (seed) => {
  const { file, other, resource, ready, commit, abort, write } = open();
  const random = new SeededRandom(seed);
  const application = new WriteClaim(file, "application");
  type Call = ReturnType<typeof call>;
  const [idle, prepared, putOff] = [new Set<number>(), new Set<number>(), new Map<string, Call>()];
  let [begun, repeated] = [0, 0];
  const takeFrom = (numbers: Set<number>) => {
    if (numbers.size === 0) return null;
    const number = random.pick([...numbers]);
    numbers.delete(number);
    return number;
  };
  const change = () =>
    `${random.pick(["REPLACE INTO sale SELECT", "DELETE FROM sale WHERE id ="])} ${random.between(1, 3)}`;
  const statement = () =>
    packWork(sql(random.chance(0.5) ? change() : `SELECT id FROM sale ${random.pick(["", "WHERE id = 1"])}`));
  const endOtherWrite = () => other.inTransaction && other.exec("COMMIT");
  const run = (each: Call) => {
    const said = voteOf(resource.execute([{ ...each, mayWait: false }])[0]!);
    if (said === "later") putOff.set(each.transaction, each);
    else if (said === "ok") idle.add(each.began);
    else if (said !== "yes") abort(each.began);
    else {
      endOtherWrite();
      write(() => resource.confirm([each.transaction]).size === 0 && prepared.add(each.began));
    }
  };
  const repeatReady = () => {
    for (const transaction of ready.splice(0)) {
      const each = putOff.get(transaction);
      if (each === undefined) continue;
      putOff.delete(transaction);
      repeated += 1;
      run(each);
    }
  };
  const writeOutside = () => {
    try {
      if (!other.inTransaction) other.exec("BEGIN IMMEDIATE");
      other.exec(change());
    } catch (error) {
      expect(String(error)).toMatch(/locked|nemcon/);
    }
  };
  const steps = [
    () => run(call((begun += 1), { act: "work", item: 1, work: statement() })),
    () => run(call(takeFrom(idle) ?? (begun += 1), { act: "work", item: 1, work: statement() })),
    () => run(call(takeFrom(idle) ?? (begun += 1), { act: "prepare", work: null })),
    () => run(call((begun += 1), { act: "prepare", work: statement() })),
    () => {
      const number = takeFrom(prepared);
      if (number === null) return;
      endOtherWrite();
      commit(number);
    },
    writeOutside,
    writeOutside,
    endOtherWrite,
    () => application.extend(random.between(0, 10)),
    () => pass(random.between(0, 30)),
    repeatReady,
  ];
  for (let step = 0; step < 400; step += 1) random.pick(steps)();
  endOtherWrite();
  for (let round = 0; round < 10; round += 1) {
    pass(REPEAT_MS);
    repeatReady();
  }
  expect([[...putOff.keys()], repeated > 0]).toEqual([[], true]);
});
