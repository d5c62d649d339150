/** Orders with parts on MySQL under all three protocols, beside table rebuilds and a dump, and with kills at chosen statements. */

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { condaPrograms } from "../../../support/conda.ts";
import { inSoak } from "../../../support/counts.ts";
import { isMissing, startServer } from "../../../support/database-servers.ts";
import { pageOf } from "../../../support/manual/page.ts";
import { Terminal } from "../../../support/manual/terminal.ts";
import { posting, Shop } from "./shop.ts";
import { REPLICATING, type Side, type Stack } from "./side.ts";
import type { Moment } from "./wire.ts";
import * as manual from "../../../support/manual/sections.ts";

type Victim = "service" | "participant" | "coordinator" | "server" | "primary";
type Kill = readonly [Victim, Stack, Moment, sender: "service" | "participant", statement: string];

const LOOK = "UNION ALL (SELECT id, 'unlocked'";
/** A `primary` never comes back, so these are the last. */
const KILLS: readonly Kill[] = [
  ["service", "go", "before", "service", "DO RELEASE_LOCK"],
  ["service", "go", "before", "service", "XA END"],
  ["service", "go", "during", "service", "XA PREPARE"],
  ["service", "django", "during", "service", "XA PREPARE"],
  ["participant", "go", "after", "participant", "XA COMMIT"],
  ["participant", "django", "after", "participant", LOOK],
  ["participant", "django", "before", "participant", "XA COMMIT"],
  ["coordinator", "go", "after", "participant", LOOK],
  ["coordinator", "django", "before", "participant", "XA COMMIT"],
  ...(["go", "django"] as const).flatMap((stack): Kill[] => [
    ["server", stack, "during", "service", "XA PREPARE"],
    ["server", stack, "before", "participant", "XA COMMIT"],
    ["server", stack, "during", "participant", "XA COMMIT"],
  ]),
  ["primary", "django", "before", "participant", "XA COMMIT"],
  ["primary", "go", "during", "service", "XA PREPARE"],
];
const isFirstOfVictim = ([victim]: Kill, at: number): boolean => KILLS[at - 1]?.[0] !== victim;

describe.skipIf(isMissing("mysql"))("no order is lost or doubled, and nothing stays prepared", () => {
  const shop = new Shop();
  const expectWholeDuring = shop.expectWholeDuring.bind(shop);
  beforeAll(() => shop.start());
  afterAll(() => shop.close());

  test("while table rebuilds succeed, and every sound order commits", async () => {
    const { primary } = shop.sides.go;
    await expectWholeDuring(async () => {
      for (let round = 0; round < (inSoak ? 10 : 2); round += 1) {
        await primary.sql("shop", `ALTER TABLE ${round % 2 === 0 ? "line" : "item"} FORCE`);
        await shop.furtherCommits(2);
      }
    });
    expect((await primary.sql("shop", "CHECK TABLE line, item")).map((row) => row[3])).toEqual(["OK", "OK"]);
    expect(shop.orders.filter(({ fault, told }) => fault === "none" && told !== "committed")).toEqual([]);
  });

  test("in a replica that begins with the manual's dump", async () => {
    const side = shop.sides.django;
    const copy = await startServer("mysql", { ...REPLICATING, "server-id": 3 });
    onTestFinished(() => copy.close());
    await copy.create("shop");
    const terminal = new Terminal();
    const at = (tool: string, port: number) =>
      `${condaPrograms("mysql-client")}/${tool} --no-defaults -uroot -h127.0.0.1 -P${port}`;
    for (const tool of ["mysql", "mysqldump"]) await terminal.run(`${tool}() { ${at(tool, side.primary.port)} "$@"; }`);
    const dump = pageOf(manual.binaryLog)("mysqldump");
    await expectWholeDuring(async () => {
      // The manual says to run them again after a deadlock.
      await terminal.run(`until (\n${dump}\n); do :; done`);
    });
    await copy.sql("", "RESET BINARY LOGS AND GTIDS").catch(() => copy.sql("", "RESET MASTER"));
    await terminal.run(`${at("mysql", copy.port)} shop < shop.sql`);
    await side.follow(copy);
    await side.expectSameAt(copy);
  });

  test.for(["go", "django"] as const)("and eight users of %s find, then insert, without a rerun", async (stack) => {
    let runs = 0;
    const findThenInsert = async (ref: string) => {
      const steps = [`SELECT ref FROM plain WHERE ref = '${ref}'`, `INSERT INTO plain VALUES ('${ref}')`];
      const outcome = await shop.client.transact(async (tx) => {
        runs += 1;
        await tx.on(stack).fetch(shop.sides[stack].origin, posting(steps));
      });
      return outcome.kind;
    };
    for (let round = 0; round < 5; round += 1) {
      const outcomes = await Promise.all(Array.from({ length: 8 }, (_, user) => findThenInsert(`u${round}${user}`)));
      expect(new Set(outcomes)).toEqual(new Set(["committed"]));
    }
    expect(runs).toBe(40);
  });

  function livesOf(victim: Victim, side: Side): { kill(): Promise<void>; start(): Promise<unknown> } {
    if (victim === "service") return { kill: () => side.killService(), start: () => side.startService() };
    if (victim === "primary") return { kill: () => side.primary.kill(), start: () => side.promote() };
    return victim === "server" ? side.primary : shop.cluster.named(victim === "participant" ? side.name : victim);
  }

  test.for(inSoak ? KILLS : KILLS.filter(isFirstOfVictim))(
    "if the %s of %s is killed %s the %s's %s",
    async ([victim, stack, moment, sender, statement]) => {
      const side = shop.sides[stack];
      const lives = livesOf(victim, side);
      await expectWholeDuring(async () => {
        await side.wires[sender].at(moment, statement, () => lives.kill());
        await lives.start();
      });
    },
  );
});
