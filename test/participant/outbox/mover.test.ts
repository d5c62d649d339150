/** Which rows of an outbox the mover sends, parks or leaves alone, and how it pauses and reports. */

import { describe, expect, test } from "vitest";
import { hasOutbox, settleOutbox } from "../../../participant/outbox/restores.ts";
import { Outbox, OUTBOX, upTo } from "./outbox.ts";

/** An outbox whose mover has registered and rests. */
async function started(): Promise<Outbox> {
  const outbox = new Outbox();
  await outbox.step();
  outbox.batches.length = 0;
  return outbox;
}

function fail(why: string): () => never {
  return () => {
    throw new Error(why);
  };
}

/** Acts once, just before the query that reads the bodies of a batch. */
function whileBatchIsRead(outbox: Outbox, act: () => void): void {
  outbox.beforeQuery = (statement) => {
    if (!statement.startsWith("SELECT id, size")) return;
    outbox.beforeQuery = () => undefined;
    act();
  };
}

describe("moving", () => {
  test("one transaction deletes the waiting rows and sends them, in the order of their ids", async () => {
    const outbox = await started();
    outbox.bench.outside("INSERT INTO outbox VALUES (9, 't', 'k', '3'), (2, 't', NULL, '1'), (5, 't', 'k', '2')");
    await outbox.steps(2);
    expect(outbox.sent()).toEqual([1, 2, 3]);
    expect(outbox.ids()).toEqual([]);
    expect(outbox.batches).toEqual([3]);
    expect(outbox.logged).toEqual([]);
  });

  test("a row that commits after one with a higher id is sent too", async () => {
    const outbox = await started();
    outbox.bench.outside("INSERT INTO outbox VALUES (9, 't', NULL, '9')");
    await outbox.step();
    outbox.bench.outside("INSERT INTO outbox VALUES (1, 't', NULL, '1')");
    await outbox.step();
    expect(outbox.sent()).toEqual([9, 1]);
  });

  test("a row that is deleted after it was read is not sent, and the others of its batch are sent once", async () => {
    const outbox = await started();
    outbox.insert(1, 2, 3);
    outbox.beforeCommit = () => outbox.bench.outside("DELETE FROM outbox WHERE id = 2");
    await outbox.steps(2);
    expect(outbox.sent()).toEqual([1, 3]);
  });

  test("a batch whose answer is lost is not sent again", async () => {
    const outbox = await started();
    outbox.insert(1, 2);
    outbox.afterCommit = fail("no answer");
    await outbox.steps(3);
    expect(outbox.sent()).toEqual([1, 2]);
  });

  test("a backlog is moved in the largest batches that a branch takes, without a pause between them", async () => {
    const outbox = await started();
    const { mostRows } = outbox.table;
    outbox.insert(...upTo(mostRows + 1));
    await outbox.step();
    expect(outbox.batches).toEqual([mostRows, 1]);
    expect(outbox.sent()).toEqual(upTo(mostRows + 1));
  });

  test("batches shrink until one fits, and then grow again", async () => {
    const outbox = await started();
    outbox.insert(...upTo(7));
    outbox.beforeCommit = (rows) => {
      if (rows > 1 && outbox.batches.length === 0) throw new Error("STORE_FULL");
    };
    await outbox.steps(12);
    expect(outbox.batches).toEqual([1, 2, 4]);
    expect(outbox.sent()).toEqual(upTo(7));
  });

  test("nothing is read or moved while the database is down", async () => {
    const outbox = await started();
    outbox.insert(1);
    outbox.isUp = false;
    outbox.beforeQuery = fail("the database was read");
    expect(await outbox.steps(7)).toEqual([40, 80, 160, 320, 640, 700, 700]);
    outbox.isUp = true;
    outbox.beforeQuery = () => undefined;
    await outbox.step();
    expect(outbox.sent()).toEqual([1]);
  });

  test("no row leaves a table that is unfit", async () => {
    const outbox = new Outbox(OUTBOX.replace("PRIMARY KEY AUTOINCREMENT", "DEFAULT 1"));
    outbox.insert(1);
    await outbox.steps(10);
    expect(outbox.ids()).toEqual([1]);
    expect(outbox.logged).toEqual([{ level: "error", text: expect.stringMatching(/^The outbox .* AUTOINCREMENT/) }]);
  });
});

describe("bad rows", () => {
  test("are parked under their negative ids with their reasons, and the others are sent", async () => {
    const outbox = await started();
    outbox.insert(1, "{", 3);
    await outbox.steps(2);
    expect(outbox.sent()).toEqual([1, 3]);
    expect(outbox.ids()).toEqual([-2]);
    expect(outbox.metric("parked_rows")).toBe(1);
    expect(outbox.logged).toEqual([{ level: "error", text: expect.stringMatching(/row 2 .* is not JSON/) }]);
  });

  test("are sent once they are corrected and released", async () => {
    const outbox = await started();
    outbox.insert("{");
    await outbox.step();
    outbox.bench.outside(`UPDATE outbox SET body = '1'; ${/UPDATE .*/.exec(outbox.logged[0]!.text)![0]}`);
    await outbox.step();
    expect(outbox.sent()).toEqual([1]);
  });

  test.each([
    [10, 10],
    [12, 11],
  ])("%i in one batch are parked by one transaction, and take %i lines of the log", async (rows, lines) => {
    const outbox = await started();
    outbox.insert(...upTo(rows).map(() => "{"));
    await outbox.step();
    expect(outbox.batches).toEqual([rows]);
    expect(outbox.logged).toHaveLength(lines);
  });
});

describe("an older copy in the database's place", () => {
  test("has its rows parked, while later rows are sent", async () => {
    const outbox = await started();
    outbox.insert(1, 2);
    outbox.replacements += 1;
    whileBatchIsRead(outbox, () => outbox.insert(3));
    await outbox.step();
    outbox.insert(4);
    await outbox.steps(2);
    expect(outbox.ids()).toEqual([-2, -1]);
    expect(outbox.sent()).toEqual([3, 4]);
    expect(outbox.logged).toEqual([{ level: "warn", text: expect.stringContaining("up to the id 2 are parked") }]);
  });

  test("has its rows parked also if it was accepted while the mover's query waited", async () => {
    const outbox = await started();
    outbox.insert(1);
    await outbox.step();
    // The query of the sizes begins on the database that has no row any more, and ends on its copy.
    outbox.beforeQuery = () => {
      outbox.beforeQuery = () => undefined;
      outbox.bench.outside("INSERT INTO outbox VALUES (1, 't', NULL, '1')");
      outbox.replacements += 1;
    };
    await outbox.steps(2);
    expect(outbox.sent()).toEqual([1]);
    expect(outbox.ids()).toEqual([-1]);
  });

  test("has its rows parked by the next mover, if this one stops while the copy is refused", async () => {
    const outbox = await started();
    outbox.insert(1);
    outbox.isUp = false;
    outbox.replacements += 1;
    await outbox.step();
    await outbox.stop();
    outbox.isUp = true;
    await outbox.steps(2);
    expect(outbox.ids()).toEqual([-1]);
  });

  test("has all its rows parked, if it comes while those of an earlier copy are being parked", async () => {
    const outbox = await started();
    outbox.insert(1);
    outbox.replacements += 1;
    await outbox.step();
    outbox.insert(2);
    outbox.replacements += 1;
    await outbox.steps(3);
    expect(outbox.ids()).toEqual([-2, -1]);
  });

  test("that is dealt with does not make the next mover park new rows", async () => {
    const outbox = await started();
    outbox.replacements += 1;
    await outbox.step();
    await outbox.stop();
    outbox.insert(1);
    await outbox.step();
    expect(outbox.sent()).toEqual([1]);
    expect(outbox.logged).toEqual([]);
  });

  test("is not dealt with again if the answer to its last transaction is lost", async () => {
    const outbox = await started();
    outbox.insert(1);
    outbox.replacements += 1;
    await outbox.step();
    outbox.afterCommit = fail("no answer");
    await outbox.step();
    outbox.afterCommit = () => undefined;
    outbox.bench.outside(outbox.table.releasing);
    await outbox.step();
    expect(outbox.sent()).toEqual([1]);
  });
});

describe("a restored journal", () => {
  test("tells whether a mover has run on it", async () => {
    const outbox = new Outbox();
    const { journal } = outbox.bench;
    expect(hasOutbox(journal)).toBe(false);
    await outbox.steps(2);
    expect(hasOutbox(journal)).toBe(true);
    expect(outbox.batches).toEqual([0]);
    journal.exec("DROP TABLE nemcon_fences");
    expect(hasOutbox(journal)).toBe(false);
  });

  test.each([
    { choice: "park", ids: [-1], sent: [] },
    { choice: "deliver", ids: [], sent: [1] },
  ] as const)("makes the next mover $choice the rows that wait", async ({ choice, ids, sent }) => {
    const outbox = await started();
    await outbox.stop();
    outbox.insert(1);
    settleOutbox(outbox.bench.journal, choice);
    await outbox.steps(2);
    expect({ ids: outbox.ids(), sent: outbox.sent() }).toEqual({ ids, sent });
  });

  test("sends the rows that their consumers would know, and parks the others", async () => {
    const outbox = await started();
    await outbox.stop();
    for (const body of [1, 22, 3]) outbox.insert(body);
    settleOutbox(outbox.bench.journal, "park");
    await outbox.steps(2);
    expect({ ids: outbox.ids(), sent: outbox.sent() }).toEqual({ ids: [-3, -1], sent: [22] });
  });

  test("keeps a restore that was noted before any mover had registered", async () => {
    const outbox = new Outbox();
    outbox.commit([outbox.restores.noting()]);
    outbox.insert(1);
    await outbox.steps(2);
    expect(outbox.ids()).toEqual([-1]);
  });
});

describe("pauses", () => {
  test("double while no row comes, and are the shortest again after a row", async () => {
    const outbox = new Outbox();
    expect(await outbox.steps(8)).toEqual([20, 40, 80, 160, 320, 640, 700, 700]);
    outbox.insert(1);
    expect(await outbox.steps(2)).toEqual([20, 40]);
  });

  test("follow each batch that has emptied the table, so that busy writers' rows are moved together", async () => {
    const outbox = await started();
    outbox.insert(1);
    outbox.afterCommit = () => outbox.insert(2);
    expect(await outbox.step()).toBe(20);
    expect(outbox.sent()).toEqual([1]);
  });

  test("grow to two seconds while every try fails", async () => {
    const outbox = await started();
    outbox.beforeQuery = fail("no connection");
    expect(await outbox.steps(8)).toEqual([40, 80, 160, 320, 640, 1_280, 2_000, 2_000]);
  });
});

describe("the log", () => {
  async function failing(why: string): Promise<Outbox> {
    const outbox = await started();
    outbox.beforeQuery = fail(why);
    await outbox.step();
    return outbox;
  }

  test("is silent about failures that pass within three seconds", async () => {
    const outbox = await failing("CONFLICT");
    await outbox.stepAfter(2_999);
    outbox.beforeQuery = () => undefined;
    await outbox.step();
    outbox.beforeQuery = fail("CONFLICT");
    await outbox.step();
    expect(outbox.logged).toEqual([]);
  });

  test("names a lasting failure, repeats it after ten minutes, and says when it is over", async () => {
    const outbox = await failing("STORE_FULL");
    const failure = { level: "error", text: expect.stringContaining("none is lost. STORE_FULL") };
    await outbox.stepAfter(3_000);
    await outbox.stepAfter(599_999);
    expect(outbox.logged).toEqual([failure]);
    await outbox.stepAfter(1);
    outbox.beforeQuery = () => undefined;
    await outbox.steps(2);
    expect(outbox.logged).toEqual([failure, failure, { level: "warn", text: expect.stringContaining("being moved") }]);
  });

  test("names another failure at once, but not the same one with other ids", async () => {
    const outbox = await failing("c.1.abc holds the row");
    await outbox.stepAfter(3_000);
    outbox.beforeQuery = fail("other.2.xyz holds the row");
    await outbox.step();
    expect(outbox.logged).toHaveLength(1);
    outbox.beforeQuery = fail("other.2.xyz holds the table");
    await outbox.step();
    expect(outbox.logged).toHaveLength(2);
  });

  test("is silent about a try that the participant's stop has cut off", async () => {
    const outbox = await failing("CONFLICT");
    outbox.beforeQuery = () => {
      void outbox.stop();
      throw new Error("closed");
    };
    await outbox.stepAfter(3_000);
    expect(outbox.logged).toEqual([]);
  });
});

describe("metrics", () => {
  test("count rows that others have parked within ten seconds, and not at every turn", async () => {
    const outbox = await started();
    outbox.bench.outside("INSERT INTO outbox VALUES (-1, 't', NULL, '1')");
    await outbox.stepAfter(9_999);
    expect(outbox.metric("parked_rows")).toBe(0);
    await outbox.stepAfter(1);
    expect(outbox.metric("parked_rows")).toBe(1);
  });

  test("show how long a row has waited, also while the rows before it leave", async () => {
    const outbox = new Outbox();
    outbox.insert(1, 2);
    outbox.beforeCommit = (rows) => {
      if (rows > 0) throw new Error("STORE_FULL");
    };
    await outbox.step();
    outbox.bench.outside("DELETE FROM outbox WHERE id = 1");
    await outbox.stepAfter(5_000);
    expect(outbox.metric("lag_seconds")).toBe(5);
    outbox.beforeCommit = () => undefined;
    await outbox.steps(2);
    expect(outbox.metric("lag_seconds")).toBe(0);
  });
});
