/** The participant's statements on tickets: several in one, and each by its key. */

import { Client } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { postgresServer } from "../../../participant/resources/postgres/resource.ts";
import { ServerConnection } from "../../../participant/resources/sql-common/connections.ts";
import { statement, type RunStatements, type ServerTickets } from "../../../participant/resources/sql-common/server.ts";
import { SqlTickets } from "../../../participant/resources/sql-common/tickets.ts";
import { hashOfTicket } from "../../../runtime/base/values/index.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { callee } from "../../support/enlist/callee.ts";
import { setStandbys } from "../../support/databases/standbys.ts";

const READ = "SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class WHERE relname ~ '^(tickets|marks)'";
const PAGES = READ.replace("tuples_returned", "blocks_fetched");

for (const kind of ["postgres", "newest-postgres"] as const)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let database: DatabaseServer;
    beforeAll(async () => void (database = await startServer(kind)));
    afterAll(() => database.close());

    async function opened(owner: string) {
      await database.create(owner);
      const url = database.urlOf(owner);
      const limits = { lockWaitMs: 20_000, statementMs: 20_000, connections: 1 };
      const server = postgresServer({ ...limits, url, owner, isolation: "read-committed", warn: String });
      const connection = new ServerConnection(await server.connect("own"));
      onTestFinished(() => connection.close());
      await server.setUp(connection.run);
      return { url, server, run: connection.run, tickets: server.tickets as ServerTickets };
    }

    test("the tickets and the votes of one turn share a round trip, and each gets its own answer", async () => {
      const { url, server, run, tickets } = await opened("shared");
      let trips = 0;
      const counted: RunStatements = (...all) => ((trips += 1), run(...all));
      const ownership = { run, held: async () => server as never, cannotPrepare: null };
      const store = new SqlTickets({ server, tickets, ownership, run: counted, prefix: "", beginWatch: String });
      // The first ticket of a second also looks for deferrable constraints.
      vi.spyOn(performance, "now").mockReturnValue(0);
      onTestFinished(() => void vi.restoreAllMocks());
      await store.give("first", hashOfTicket("first"));
      trips = 0;
      await Promise.all(["a", "b", "c"].map((id) => store.give(id, hashOfTicket(id))));
      const service = await callee(url);
      await service.db.query(`${await service.join("b")}; COMMIT`);
      const vote = async (ids: string[]) => (await store.look(ids)).map((state) => state.kind).join();
      const votes = () => Promise.all([["a"], ["b", "none"], ["c", "b"]].map(vote));
      expect([await votes(), trips]).toEqual([["unused", "prepared,gone", "unused,prepared"], 2]);

      await database.sql("", "ALTER SYSTEM SET synchronous_commit = local");
      await setStandbys(database, "gone");
      await votes();
      expect(trips, "with one wait for the standby").toBe(4);
    });

    test("a participant deletes only its own mark of a transaction", async () => {
      const { server, run } = await opened("own");
      await database.sql("own", "INSERT INTO nemcon.marks VALUES ('own', 'a'), ('other', 'a')");
      await run(...server.deleteMarks(["a"]));
      expect(await database.sql("own", "SELECT owner FROM nemcon.marks")).toEqual([["other"]]);
    });

    test("no lookup reads the dead rows that an old snapshot keeps", async () => {
      const { url, server, run, tickets } = await opened("dead");
      const report = new Client(url);
      onTestFinished(() => report.end());
      await report.connect();
      await report.query("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE nemcon.nodes");
      const lookUp = async () => {
        await run(statement("BEGIN"));
        const count = async () => Number((await run(statement(`SELECT (${READ}) + (${PAGES})`))).rows[0]?.[0]);
        const before = await count();
        await tickets.give(
          run,
          ["a", "b"].map((id) => ({ id, hash: id })),
        );
        await tickets.look(run, ["a", "b"]);
        await tickets.sessions!(run, ["a", "b"]);
        expect([await tickets.release(run, "a"), await tickets.withdraw(run, "b")]).toEqual([true, "withdrawn"]);
        await run(server.probeMark("a"), server.probeMark("b"));
        expect((await run(...server.deleteMarks(["a", "b", "c"]))).rowsAffected).toBe(2);
        const read = (await count()) - before;
        await run(statement("COMMIT"));
        return read;
      };
      await database.sql("dead", "VACUUM ANALYZE nemcon.tickets, nemcon.marks");
      await lookUp();
      const dead = "INSERT INTO nemcon.tickets SELECT n, 'dead', n, 'none', 1 FROM generate_series(1, 30000) n";
      await database.sql("dead", dead, "INSERT INTO nemcon.marks SELECT owner, id FROM nemcon.tickets");
      await database.sql("dead", "DELETE FROM nemcon.tickets", "DELETE FROM nemcon.marks");
      expect(await lookUp(), "with the plans of an empty table").toBeLessThan(200);
      await database.sql("dead", "VACUUM ANALYZE nemcon.tickets, nemcon.marks");
      expect(await lookUp(), "with statistics that show no row").toBeLessThan(200);
    });
  });
