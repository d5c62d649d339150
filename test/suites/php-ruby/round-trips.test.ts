/** What Rails and Laravel send to PostgreSQL around a statement, and that a request can't tell. */

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { sharedCoordinator, sharedServer } from "../../support/enlist/servers.ts";
import { postSteps, sendJoined, type Caller } from "../../support/frameworks/joined.ts";
import { FRAMEWORKS, isFrameworkMissing, startApplication, type Application } from "../../support/frameworks/launch.ts";
import { countedWire } from "../../support/counted-wire.ts";
import { isMissing } from "../../support/database-servers.ts";
import { eventually } from "../../support/processes/processes.ts";

const LOOK_UP = "SELECT free FROM stock WHERE id = 1";
const SAVE = "UPDATE stock SET free = 5 WHERE id = 1";
const FAILING = "TRY UPDATE stock SET free = -1";
const note = (id: number) => `INSERT INTO notes VALUES (${id})`;

describe.skipIf(FRAMEWORKS.some(isFrameworkMissing) || isMissing("postgres"))("on PostgreSQL", () => {
  const [server, coordinator] = [sharedServer("postgres"), sharedCoordinator()];

  describe.for(FRAMEWORKS)("%s", (framework) => {
    const participant = `${framework}trips`;
    let served: Awaited<ReturnType<ReturnType<typeof coordinator>["serve"]>>;
    let wire: Awaited<ReturnType<typeof countedWire>>;
    let application: Application;
    let caller: Caller;

    beforeAll(async () => {
      const stock = "CREATE TABLE stock (id int PRIMARY KEY, free int CHECK (free >= 0))";
      await server().create(participant, stock, "CREATE TABLE notes (id int)", "INSERT INTO stock VALUES (1, 10)");
      const database = server().urlOf(participant);
      [served, wire] = await Promise.all([coordinator().serve(participant, { database }), countedWire(database)]);
      application = await startApplication(framework, wire.url, served.url);
      caller = { ...served, participant };
    });

    afterAll(async () => {
      await Promise.all([application.close(), served.close()]);
      wire.close();
    });

    async function plain(steps: readonly string[]): Promise<string> {
      const response = await postSteps(application, steps);
      expect(response.status).toBe(200);
      return response.text();
    }

    async function joined(steps: readonly string[]): Promise<string> {
      const { body, ...ending } = await sendJoined(caller, application, steps);
      expect(ending).toEqual({ outcome: "committed", status: 200, failure: null });
      await eventually("the decision is applied", async () => served.isIdle());
      return body;
    }

    /** The difference of two requests leaves out what a request or a connection costs once. */
    async function tripsOf(send: typeof plain, steps: readonly string[]): Promise<number> {
      const counts = [];
      for (const times of [1, 1, 11]) {
        wire.trips = 0;
        await send([LOOK_UP, ...Array.from({ length: times }, () => steps).flat()]);
        counts.push(wire.trips);
      }
      return Math.round((counts[2]! - counts[1]!) / 10);
    }

    test.for([
      { name: "a look-up", steps: [LOOK_UP], most: 1 },
      { name: "a guarded save", steps: [SAVE], most: 2 },
      { name: "a guarded save in a local transaction", steps: ["BEGIN", SAVE, "COMMIT"], most: 2 },
      { name: "a look-up before such a transaction", steps: [LOOK_UP, "BEGIN", SAVE, "COMMIT"], most: 3 },
    ])("joining adds at most $most round trips to $name", async ({ steps, most }) => {
      const usual = await tripsOf(plain, steps);
      expect(usual).toBeGreaterThan(0);
      expect((await tripsOf(joined, steps)) - usual).toBeLessThanOrEqual(most);
    });

    test.for([
      { name: "an error", steps: [note(1), `TRY ${note(2)}, (1 / 0)`, note(3)] },
      { name: "a guarded save's error", steps: [LOOK_UP, note(1), FAILING, note(2), FAILING] },
      { name: "a local rollback", steps: [note(1), "BEGIN", LOOK_UP, SAVE, note(2), "ROLLBACK", note(3)] },
      { name: "an error in a local transaction", steps: [LOOK_UP, note(1), "BEGIN", FAILING, "ROLLBACK", note(2)] },
      { name: "an error after a local commit", steps: [note(1), "BEGIN", note(2), "COMMIT", FAILING] },
      { name: "a lone SET TRANSACTION", steps: ["SET TRANSACTION READ ONLY", "BEGIN", note(1), "COMMIT"] },
    ])("the statements around $name commit as in a plain request", async ({ steps }) => {
      const rowsAfter = async (send: typeof plain) => {
        await send(["DELETE FROM notes", ...steps]);
        return String(await server().sql(participant, "SELECT id FROM notes ORDER BY id"));
      };
      expect(await rowsAfter(joined)).toBe(await rowsAfter(plain));
    });

    test("a savepoint outlasts the lone statements around it", async () => {
      await joined(["DELETE FROM notes", note(1), "SAVEPOINT own", note(2), "ROLLBACK TO own", note(3)]);
      expect(String(await server().sql(participant, "SELECT id FROM notes ORDER BY id"))).toBe("1,3");
    });

    test("the guard leaves lock_timeout as the request has set it", async () => {
      const steps = ["SET lock_timeout = '7s'", LOOK_UP, SAVE, FAILING, "SELECT current_setting('lock_timeout')"];
      expect(await joined([...steps, "RESET lock_timeout"])).toContain('"7s"');
    });

    test("a model's save keeps its values out of its text", async () => {
      wire.sent = "";
      await joined(["SAVE 2 1234567", "SAVE 2 1234568"]);
      expect(wire.sent.match(/(insert into|update) "stock"[^\0]*/gi)).toEqual([
        expect.stringContaining("$1"),
        expect.stringContaining("$1"),
      ]);
    });
  });
});
