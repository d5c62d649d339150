/** A service that asks for read committed on MariaDB and MySQL, where the guard takes the place of locking reads. */

import { describe, expect, test } from "vitest";
import { caseNamed, caseOf, rules } from "../../../contract/cases.ts";
import { callPuppet } from "../../../contract/puppet.ts";
import { mysqlPuppet } from "../../../contract/puppets/node.ts";
import { expectCase, sharedStages } from "../../../contract/suite.ts";
import { coveredWith } from "../../../support/counts.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { sharedOrms } from "../../../support/enlist/servers.ts";

const ofGuard = rules.find(({ rule }) => rule.includes("undecided write"))!.cases.filter(({ database }) => !database);
const others = ["a version column refuses the stale write by itself", "serializable has no write skew (G2-item)"];

for (const kind of ["mariadb", "mysql"] as const)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const [stages, need] = [sharedStages(kind), sharedOrms("mysql2/promise")];
    const stageOf = (name: string, flags = {}, isPrepared = false) =>
      stages(
        name,
        (url, caller) =>
          mysqlPuppet(need("mysql2/promise"), url, { ...caller, isolation: "read committed" }, isPrepared),
        flags,
        isPrepared ? "&rowCount=changed" : "",
      );
    const [text, prepared] = [stageOf("text"), stageOf("prepared", {}, true)];
    const chosen = stageOf("chosen", { isolation: "serializable" });
    const LEVEL = `SELECT @@${kind === "mysql" ? "transaction" : "tx"}_isolation`;
    const playAlone = async (stage: typeof text, ...steps: string[]) =>
      (await stage().run(caseOf({ case: "", steps }), [1])).played[0]!;

    test.for([...ofGuard, ...others.map(caseNamed)])("$case", async (given) => {
      for (const stage of coveredWith(kind, ["mariadb", "mysql"], [text, prepared]))
        await expectCase(stage, "mysql", given, [1, 2]);
    });

    test.for([
      "UPDATE LOW_PRIORITY IGNORE stock s JOIN room r ON r.id = 7 SET s.free = {read} - 1 WHERE s.id = 1;",
      "UPDATE stock SET free = {read} - 1, version = DEFAULT ORDER BY id LIMIT 1 -- the first",
      ...(kind === "mysql"
        ? []
        : ["INSERT INTO stock VALUES (1, {read} - 1, 0) ON DUPLICATE KEY UPDATE free = VALUES(free)"]),
    ])("the guard holds for %s", async (update) => {
      const steps = [
        "1a UPDATE stock SET free = 9 WHERE id = 1",
        "2a SELECT free FROM stock WHERE id = 1",
        `2a ${update}`,
      ];
      const { played, tables } = await text().run(caseOf({ case: "", steps }), [1, 2]);
      expect([played[1]?.runs, tables["stock"]]).toEqual([2, ["1,8,0", "2,20,0"]]);
    });

    test("the caller's own read runs at the participant's level, also after a service", async () => {
      const { client, participant, puppet } = text();
      const outcome = await client.transact(async (tx) => {
        await callPuppet(
          puppet,
          (url, init) => tx.on(participant).fetch(url, init),
          async () => 200,
        );
        return tx.on(participant).sql(`${LEVEL}, count(*) >= 0 FROM booking FOR UPDATE`);
      });
      expect(outcome).toMatchObject({ value: { rows: [["SERIALIZABLE", 1]] } });
    });

    test("a guarded statement that fails gets the server's own error", async () => {
      const steps = [
        "a SELECT id FROM stock",
        "a UPDATE stock SET free = 1 WHERE missing",
        "a UPDATE stock SET free = -1",
      ];
      await expectCase(text, "mysql", caseOf({ case: "", steps }), [1]);
    });

    test("the level ends with the branch, and does not weaken one that the operator has chosen", async () => {
      expect((await playAlone(text, `a ${LEVEL}`)).answers).toEqual([{ rows: [["READ-COMMITTED"]] }]);
      const { client, participant } = text();
      expect(await client.transact((tx) => tx.on(participant).sql(LEVEL))).toMatchObject({
        value: { rows: [["SERIALIZABLE"]] },
      });
      expect((await playAlone(chosen, `a ${LEVEL}`)).answers).toEqual([{ rows: [["SERIALIZABLE"]] }]);
    });

    test.for(["INSERT INTO seen VALUES (1)", "SELECT id FROM room FOR UPDATE", "SELECT @kept := 1"])(
      "a stronger level after %s takes a second run",
      async (sql) => {
        const { outcome, runs } = await playAlone(text, `a ${sql}`, "a BEGIN ISOLATION LEVEL SERIALIZABLE", "a COMMIT");
        expect([outcome, runs]).toEqual(["committed", 2]);
      },
    );
  });
