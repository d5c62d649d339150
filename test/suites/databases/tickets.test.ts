/** Services that join in PostgreSQL itself: each race of protocols §A.18. */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { once } from "node:events";
import { Pool } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Transaction } from "../../../node/client/index.ts";
import { enlist } from "../../../node/enlist/index.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { ConsoleApi, expectLocksAlike } from "../../support/console.ts";
import { inSoak } from "../../support/counts.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { probed } from "../../support/http-server.ts";
import { callee } from "../../support/enlist/callee.ts";
import { add, ADD, ExternalCluster, until } from "../../support/databases/cluster.ts";
import { setStandbys } from "../../support/databases/standbys.ts";

const ticketAt = async (tx: Transaction, name = "a") => String((await tx.on(name).run({ ticket: {} })).rows[0]?.[0]);
const notJoined = (text: string) => ({ kind: "aborted", reason: "NOT_JOINED", detail: expect.stringContaining(text) });

for (const kind of inSoak ? (["postgres", "newest-postgres"] as const) : (["postgres"] as const))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    async function oneBank(flags = {}) {
      const cluster = await ExternalCluster.start();
      const bank = await cluster.bank(server, "a", flags);
      const isClean = async () =>
        (await server.prepared()).length === 0 && (await bank.sql("TABLE nemcon.tickets")).length === 0;
      const balances = async () => (await until("nothing is left", isClean), bank.balances());
      return { cluster, client: cluster.client, bank, service: await callee(bank.url), balances };
    }

    test.for(["2pc", "2pc-presumed-nothing", "3pc"])(
      "parts commit with statements and messages under %s",
      async (protocol) => {
        const { cluster, client, service, balances } = await oneBank();
        const b = await cluster.bank(server, "b");
        const other = await callee(b.url);
        let runs = 0;
        const order = async (tx: Transaction) => {
          runs += 1;
          await tx.on("a").invite(service.adds(-10));
          await tx.on("a").sql(ADD, [-1, 2]);
          await tx.on("b").invite(other.adds(10));
          await tx.on("b").invite(other.adds(1, 2));
          await tx.on("b").send("paid", 11);
          return "paid";
        };
        for (const _ of [1, 2])
          expect(await client.transact(order, { protocol, key: "k", keyAt: "a" })).toMatchObject({
            kind: "committed",
            value: "paid",
          });
        expect([await balances(), await b.balances(), runs]).toEqual([[90, 99], [110, 101], 1]);
        expect(await cluster.messages("b", "paid")).toEqual([11]);
        expect(cluster.said).not.toContain("alarm");
      },
    );

    test("the locks of a part, and those who wait for them, are alike in the console and the commands", async () => {
      const { cluster, client, bank, service } = await oneBank({ "times.lockWaitMs": "600000" });
      const { address } = cluster.coordinator;
      const [holder, waiter, other] = [await client.begin(), await client.begin(), await callee(bank.url)];
      await holder.on("a").invite(service.adds(1));
      const waiting = waiter.on("a").invite(other.adds(1));
      await expect
        .poll(async () => (await new ConsoleApi(address).transaction(holder.id)).branches, { interval: 200 })
        .toMatchObject([{ locks: expect.arrayContaining(["RowExclusiveLock on account"]), waiters: [waiter.id] }]);
      for (const { id } of [holder, waiter]) await expectLocksAlike(address, "a", id);
      await holder.abort();
      await waiting;
      await waiter.abort();
    });

    test("tickets that come with the begin serve calls, and an unused one leaves nothing behind", async () => {
      const { cluster, client, service, balances } = await oneBank();
      const b = await cluster.bank(server, "b");
      const tx = await client.begin({ tickets: ["a", "b", "a"] });
      expect(await b.sql("TABLE nemcon.tickets")).toHaveLength(1);
      await tx.on("a").invite(service.adds(5));
      expect([(await tx.commit()).kind, await balances(), await b.sql("TABLE nemcon.tickets")]).toEqual([
        "committed",
        [105, 100],
        [],
      ]);
      expect(await client.transact((own) => own.on("a").invite(String), { tickets: ["a"] })).toMatchObject(
        notJoined("Nobody joined with ticket 1"),
      );
    });

    test("a call that fails after the participant has lost its server runs again, since its ticket may be void", async () => {
      const { client, bank, service, balances } = await oneBank();
      const sessions = `FROM pg_stat_activity WHERE datname = '${bank.database}' AND application_name LIKE 'nemcon %'`;
      let runs = 0;
      const call = async (ticket: string) => {
        if ((runs += 1) > 1) return service.adds(1)(ticket);
        await server.sql("", `SELECT pg_terminate_backend(pid, 20000) ${sessions}`);
        await until(
          "it serves again",
          async () => (await client.submit({ branches: [add("a", 0)] })).kind === "committed",
        );
        throw new Error("The ticket is void.");
      };
      const outcome = await client.transact((tx) => tx.on("a").invite(call), { tickets: ["a"] });
      expect([outcome.kind, runs, await balances()]).toEqual(["committed", 2, [101, 100]]);
    });

    test("a ticket that is returned by HTTP although a service has failed with it lets nothing commit", async () => {
      const { cluster, service, balances } = await oneBank();
      const post = async (path: string, body: object, ticket = "") => {
        const headers = { "content-type": "application/json", "nemcon-ticket": ticket };
        const url = `http://${cluster.coordinator.address}/v1/transactions/${path}`;
        return (await fetch(url, { method: "POST", headers, body: JSON.stringify(body) })).json() as Promise<{
          transaction: string;
          tickets: [string, string];
        }>;
      };
      const { transaction, tickets } = await post("begin", { tickets: ["a", "a"] });
      await service.adds(5)(tickets[0]);
      await service.join(tickets[1]);
      await service.db.query("ROLLBACK");
      expect(await post("leave", { unused: true }, tickets[1])).toEqual({});
      expect(JSON.stringify(await post(`${transaction}/commit`, {}))).toContain("ticket 2 rolled back");
      expect(await balances()).toEqual([100, 100]);
    });

    test("marks and tickets are deleted without a listing of their tables, which would read dead rows", async () => {
      const { cluster, client, bank, service } = await oneBank();
      const commitAndWait = async () => {
        await client.transact((tx) => tx.on("a").invite(service.adds(1)));
        await until(
          "its mark is deleted",
          async () => (await bank.sql("SELECT 1 FROM nemcon.marks WHERE id <> 'stray'")).length === 0,
        );
      };
      const strays = async () =>
        (await bank.sql("SELECT id FROM nemcon.marks UNION ALL SELECT id FROM nemcon.tickets")).length;
      await commitAndWait();
      await commitAndWait();
      const own = "FROM nemcon.nodes WHERE participant = 'a'";
      await bank.sql(
        `INSERT INTO nemcon.marks SELECT owner, 'stray' ${own}`,
        `INSERT INTO nemcon.tickets SELECT 'stray', owner, 'stray', 'none', 1 ${own}`,
      );
      await commitAndWait();
      expect(await strays()).toBe(2);
      await server.sql(
        "",
        `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '${bank.database}' AND application_name LIKE 'nemcon %'`,
      );
      await until("a new claim has listed both tables", async () => (await strays()) === 0);
      expect(cluster.said).not.toContain("lost-commits");
    });

    test("a mark is deleted only once, so the participant's memory of marks does not grow", async () => {
      const { client, bank } = await oneBank();
      const marks = async () => (await bank.sql("SELECT id FROM nemcon.marks")).flat();
      const commitAndWait = async () => {
        const { transaction } = await client.submit({ branches: [add("a", 1)] });
        await until("its mark is deleted", async () => !(await marks()).includes(transaction ?? ""));
        return transaction;
      };
      const first = await commitAndWait();
      await bank.sql(`INSERT INTO nemcon.marks SELECT owner, '${first}' FROM nemcon.nodes WHERE participant = 'a'`);
      await commitAndWait();
      expect(await marks()).toEqual([first]);
    });

    test("an earlier process's tickets are deleted also if nemcon.join could not be created at the start", async () => {
      const { cluster, client, bank, service } = await oneBank();
      await client.begin({ tickets: ["a"] });
      await cluster.stop("a");
      await bank.sql(
        "DROP FUNCTION nemcon.join",
        "CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN RAISE 'frozen'; END$$",
        "CREATE EVENT TRIGGER frozen ON ddl_command_start WHEN TAG IN ('CREATE FUNCTION') EXECUTE FUNCTION refuse()",
      );
      await cluster.serve("a");
      const isEmpty = (table: string) => async () => (await bank.sql(`TABLE nemcon.${table}`)).length === 0;
      // The sweep of tickets follows that of marks, so the second mark shows that one has run.
      for (const _ of [1, 2]) {
        await cluster.rows("a", "UPDATE account SET balance = balance + 1");
        await until("a sweep has deleted the mark", isEmpty("marks"));
      }
      await bank.sql("DROP EVENT TRIGGER frozen");
      expect((await client.transact((tx) => tx.on("a").invite(service.adds(1)))).kind).toBe("committed");
      await until("no ticket is left", isEmpty("tickets"));
    });

    test("in one phase, with a part that only reads, and with one that works within a savepoint", async () => {
      const { client, service, balances } = await oneBank();
      const outcome = await client.transact(async (tx) => {
        await tx.on("a").sql(ADD, [-5, 2]);
        await tx.on("a").invite(async (ticket) => service.db.query(`${await service.join(ticket)}; COMMIT`));
        await tx.on("a").invite(async (ticket) => {
          const last = await service.join(ticket, "BEGIN ISOLATION LEVEL SERIALIZABLE");
          await service.db.query("SAVEPOINT inner_block");
          await service.add(5);
          await service.db.query(`RELEASE inner_block; ${last}; COMMIT`);
        });
      });
      expect([outcome.kind, await balances()]).toEqual(["committed", [105, 95]]);
    });

    test("work under another role, as for row security, commits", async () => {
      const { client, service, bank, balances } = await oneBank();
      const tenant = `tenant_${bank.database}`;
      await bank.sql(`CREATE ROLE ${tenant}`);
      await bank.sql(`GRANT ALL ON account TO ${tenant}`);
      const outcome = await client.transact((tx) =>
        tx.on("a").invite(async (ticket) => {
          const last = await service.join(ticket);
          await service.db.query(`SET LOCAL ROLE ${tenant}`);
          await service.add(5);
          await service.db.query(`${last}; COMMIT`);
        }),
      );
      expect([outcome.kind, await balances()]).toEqual(["committed", [105, 100]]);
    });

    test.for(["SELECT pg_advisory_xact_lock(7)", "LOCK TABLE account"])(
      "a wait for an earlier call's %s is explained",
      async (lock) => {
        const { client, service } = await oneBank();
        const locks = async (ticket: string) => {
          const last = await service.join(ticket);
          await service.db.query(`${lock}; ${last}; COMMIT`);
        };
        const outcome = await client.transact(async (tx) => {
          for (const _ of [1, 2]) await tx.on("a").invite(locks);
        });
        expect(outcome).toMatchObject({ kind: "aborted", detail: expect.stringContaining("its own earlier call") });
      },
    );

    test("a holder that fails within client.join is not said to have never joined", async () => {
      const { client } = await oneBank();
      const outcome = await client.transact((tx) =>
        tx
          .on("a")
          .invite((ticket) => client.join(ticket, () => Promise.reject(new RangeError("no"))))
          .catch(() => undefined),
      );
      expect(outcome).toMatchObject({ ...notJoined("it threw RangeError"), participant: "a" });
      expect(JSON.stringify(outcome)).not.toContain("Nobody joined");
    });

    test("a service under another role than the participant's is told so, by doctor and by its join", async () => {
      const { client, bank, balances } = await oneBank();
      await balances();
      await server.sql("", `CREATE ROLE app_${bank.database} LOGIN`);
      const url = server.urlOf(bank.database, `app_${bank.database}`);
      expect((await nemcon(["doctor", "--database", url])).stdout).toContain("participant runs as the role postgres");
      const pool = new Pool({ connectionString: url });
      onTestFinished(() => pool.end());
      await client.transact(async (tx) => {
        await expect(enlist(pool).join(await ticketAt(tx), () => pool.query("SELECT 1"))).rejects.toMatchObject({
          reason: "TICKET_REFUSED",
          message: expect.stringContaining("Use the role of the database's participant"),
        });
      });
    });

    test("without a ticket the same handler commits by itself", async () => {
      const { service, balances } = await oneBank();
      await service.adds(3)(null);
      expect(await balances()).toEqual([103, 100]);
    });

    test("the vote says what a part lacks, and nothing of the transaction stays", async () => {
      const { client, service, bank, balances } = await oneBank();
      const { db, join } = service;
      await server.sql("", `CREATE ROLE other_${bank.database} SUPERUSER LOGIN`);
      const stranger = await callee(server.urlOf(bank.database, `other_${bank.database}`));
      const cases: [string, (ticket: string) => Promise<unknown>][] = [
        ["Nobody joined with ticket 1", async () => undefined],
        ["rolled back", async (ticket) => (await join(ticket), db.query("ROLLBACK"))],
        [
          "rolled back",
          async (ticket) => {
            const last = await join(ticket);
            await expect(service.add(-1_000)).rejects.toThrow("check constraint");
            await expect(db.query(last)).rejects.toThrow("current transaction is aborted");
            await db.query("COMMIT");
          },
        ],
        [
          "rolled back",
          async (ticket) => {
            await join(ticket, "BEGIN; SET LOCAL session_replication_role = replica");
            await service.add(1);
            await expect(db.query("COMMIT")).rejects.toMatchObject({ code: "NC003" });
          },
        ],
        // The name is prepared, by a transaction that does not have the ticket.
        [
          "rolled back",
          async (ticket) => {
            const last = await join(ticket);
            await db.query("ROLLBACK; BEGIN");
            await service.add(1);
            await db.query(`${last}; COMMIT`);
          },
        ],
        [
          "rolled back",
          async (ticket) => {
            await expect(join(ticket, "BEGIN; SAVEPOINT inner_block")).rejects.toMatchObject({ code: "NC003" });
            await db.query("ROLLBACK");
          },
        ],
        [
          `as the role other_${bank.database}`,
          (ticket) => expect(stranger.adds(1)(ticket)).rejects.toMatchObject({ code: "NC002" }),
        ],
      ];
      for (const [detail, handler] of cases) {
        const outcome = await client.transact(async (tx) => {
          await tx.on("a").sql(ADD, [1, 2]);
          await tx.on("a").invite(handler);
        });
        expect(outcome).toMatchObject({ ...notJoined(detail), participant: "a" });
        expect(await balances()).toEqual([100, 100]);
      }
    });

    test("a service that leaves the role's reset out of the last statement can't prepare", async () => {
      const { client, service, bank, balances } = await oneBank();
      const role = `tenant_${bank.database}`;
      await server.sql("", `CREATE ROLE ${role} SUPERUSER`);
      const tx = await client.begin();
      const last = await service.join(await ticketAt(tx));
      await service.db.query(`SET LOCAL ROLE ${role}`);
      await service.add(1);
      await expect(service.db.query(last.replace(/SET LOCAL ROLE[^;]*;/, ""))).rejects.toMatchObject({ code: "NC002" });
      expect(await server.prepared()).toEqual([]);
      expect(await tx.commit()).toMatchObject(notJoined("rolled back"));
      expect(await balances()).toEqual([100, 100]);
    });

    test("a PREPARE after the abort is rolled back, and the service keeps its connection", async () => {
      const { client, service, balances } = await oneBank();
      const tx = await client.begin();
      const last = await service.join(await ticketAt(tx));
      await service.add(7);
      expect(await tx.commit()).toMatchObject(notJoined("had not prepared yet"));
      await service.db.query(`${last}; COMMIT`);
      expect(await balances()).toEqual([100, 100]);
      await service.adds(1)(null);
    });

    test("a ticket does not join again after a rollback, and its transaction runs again, three times at most", async () => {
      const { client, service, balances } = await oneBank();
      const repeating = async (first: "ROLLBACK" | "PREPARE", failingRuns: number) => {
        let runs = 0;
        const deliver = async (ticket: string) => {
          if (++runs <= failingRuns && first === "PREPARE") await service.adds(1)(ticket);
          else if (runs <= failingRuns) await service.join(ticket).then(() => service.db.query("ROLLBACK"));
          await service.adds(1)(ticket);
        };
        const ending = await client.transact((tx) => tx.on("a").invite(deliver)).catch(({ code }) => ({ kind: code }));
        return [ending.kind, runs];
      };
      expect([await repeating("ROLLBACK", 3), await repeating("PREPARE", 1), await repeating("ROLLBACK", 9)]).toEqual([
        ["committed", 4],
        ["committed", 2],
        ["NC001", 4],
      ]);
      expect(await balances()).toEqual([102, 100]);
    });

    test.for(["VACUUM FREEZE", "VACUUM FULL"])("%s leaves a used ticket used, and a new one valid", async (vacuum) => {
      const { client, bank, service, balances } = await oneBank();
      const tx = await client.begin();
      const [used, fresh] = [await ticketAt(tx), await ticketAt(tx)];
      await service.join(used);
      await service.db.query("ROLLBACK");
      const traces = async () => (await bank.sql("SELECT count(*) FROM nemcon.tickets WHERE NOT xmax = 0")).join();
      // An open snapshot of another session would keep the page from being frozen.
      await until(
        "the xmax is cleared",
        async () => (await bank.sql(`${vacuum} nemcon.tickets`), (await traces()) === "0"),
      );
      await expect(service.adds(1)(used)).rejects.toMatchObject({ code: "NC001" });
      await service.adds(1)(fresh);
      expect([await tx.commit(), await balances()]).toMatchObject([notJoined("ticket 1 rolled back"), [100, 100]]);
    });

    test("a ticket that is refused for another cause than a repeat does not run again", async () => {
      const { cluster, client } = await oneBank();
      const foreign = await callee((await cluster.bank(server, "b")).url);
      let runs = 0;
      const ordering = client.transact((tx) => ((runs += 1), tx.on("a").invite(foreign.adds(1))));
      await expect(ordering).rejects.toMatchObject({ code: "NC001" });
      expect(runs).toBe(1);
    });

    test("a ticket serves once, in its database, while its transaction is open; no write follows the last statement", async () => {
      const { cluster, client, service, bank, balances } = await oneBank();
      const [copy, foreign] = [await callee(bank.url), await callee((await cluster.bank(server, "b")).url)];
      const refuses = (ticket: string, who = copy) =>
        expect(who.adds(1, 2)(ticket)).rejects.toMatchObject({ code: "NC001" });
      const tx = await client.begin();
      const ticket = await ticketAt(tx);
      expect(JSON.stringify(await bank.sql("TABLE nemcon.tickets"))).not.toContain(ticket.split("~")[1]);
      await refuses(`${tx.id}~${"A".repeat(22)}`);
      await refuses("");
      await refuses(ticket, foreign);
      const last = await service.join(ticket);
      await refuses(ticket);
      await service.add(1);
      await service.db.query(last);
      await expect(service.add(1, 2)).rejects.toThrow("read-only");
      await service.db.query("ROLLBACK");
      await refuses(ticket);
      expect((await tx.commit()).kind).toBe("committed");
      await refuses(ticket);
      const aborted = await client.begin();
      const late = await ticketAt(aborted);
      await aborted.abort();
      expect(await balances()).toEqual([101, 100]);
      await refuses(late);
    });

    test("the ticket of an open transaction outlasts the sweeps of those that are over", async () => {
      const { client, service, bank, balances } = await oneBank();
      const tx = await client.begin();
      const ticket = await ticketAt(tx);
      // Tickets are swept after marks. So when the second mark is gone, a whole sweep has seen this ticket.
      for (const _ of [1, 2]) {
        await client.transact((other) => other.on("a").invite(service.adds(0, 2)));
        await until("its mark is swept", async () => (await bank.sql("TABLE nemcon.marks")).length === 0);
      }
      await service.adds(1)(ticket);
      expect([(await tx.commit()).kind, await balances()]).toEqual(["committed", [101, 100]]);
    });

    test("a call that fails after its PREPARE aborts, even if the caller goes on", async () => {
      const { client, service, balances } = await oneBank();
      const lost = new Error("the answer is lost");
      const call = async (ticket: string) => (await service.adds(1)(ticket), Promise.reject(lost));
      await expect(client.transact((tx) => tx.on("a").invite(call))).rejects.toBe(lost);
      const swallowed = await client.transact((tx) =>
        tx
          .on("a")
          .invite(call)
          .catch(() => "fine"),
      );
      expect(swallowed).toMatchObject(notJoined("it threw Error"));
      expect(await balances()).toEqual([100, 100]);
    });

    test("fetch sends the header, and aborts on any status but 2xx", async () => {
      const { client, service, balances } = await oneBank();
      const http = createServer(
        probed((request, response) => {
          const status = Number(request.url?.slice(1, 4));
          void service
            .adds(1)(String(request.headers["nemcon-ticket"]))
            .then(() =>
              status === 0 ? response.destroy() : response.writeHead(status, { location: "/200" }).end("body"),
            );
        }),
      ).listen(0, "127.0.0.1");
      onTestFinished(() => void http.close());
      await once(http, "listening");
      const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`;
      const call = (path: string) =>
        client.transact(async (tx) => (await tx.on("a").fetch(url + path, { method: "POST" })).text());
      expect(await call("/500?card=4111")).toMatchObject(notJoined(`POST ${url}/500 answered 500.`));
      expect(await call("/307")).toMatchObject(notJoined("answered 307"));
      expect(await call("/000")).toMatchObject(notJoined("gave no answer"));
      expect(await call("/201")).toMatchObject({ kind: "committed", value: "body" });
      expect(await balances()).toEqual([101, 100]);
    });

    test("a wait for the transaction's own earlier call is ended and explained, whichever came first", async () => {
      const { client, service, balances } = await oneBank({ "times.lockWaitMs": "15000" });
      const steps = {
        part: (tx: Transaction) => tx.on("a").invite(service.adds(1)),
        own: (tx: Transaction) => tx.on("a").sql(ADD, [1, 1]),
      };
      for (const [first, second] of [
        ["part", "part"],
        ["part", "own"],
        ["own", "part"],
      ] as const) {
        const outcome = await client.transact(async (tx) => (await steps[first](tx), steps[second](tx)));
        expect(outcome).toMatchObject({
          reason: "STATEMENT_REFUSED",
          detail: expect.stringMatching(/its own earlier call.*options client and participant.*calls\.md#flows/),
        });
      }
      expect(await balances()).toEqual([100, 100]);
    });

    test("a service without a library can follow the advice for a wait for its own earlier call", async () => {
      const { cluster, client, service, balances } = await oneBank();
      const callTwice = (call: (ticket: string) => Promise<unknown>) =>
        client.transact(async (tx) => {
          for (const _ of [1, 2]) await tx.on("a").invite(call);
        });
      const refused = JSON.stringify(await callTwice(service.adds(1)));
      const [, advised = ""] = /In any language.* POST (\S+)/.exec(refused) ?? [];
      expect(advised, refused).not.toBe("");
      const outcome = await callTwice(async (ticket) => {
        const post = async (path: string, body = {}) => {
          const headers = { "content-type": "application/json", "nemcon-ticket": ticket };
          const request = { method: "POST", headers, body: JSON.stringify(body) };
          return (await fetch(`http://${cluster.coordinator.address}${path}`, request)).json();
        };
        const { transaction } = (await post(advised)) as { transaction: string };
        await post(`/v1/transactions/${transaction}/branches/a`, { operations: [{ sql: ADD, parameters: [1, 1] }] });
        await post("/v1/transactions/leave");
      });
      expect([outcome.kind, await balances()]).toEqual(["committed", [102, 100]]);
    });

    test("of a deadlock over two databases the younger transaction runs again", async () => {
      const flags = { "times.lockWaitMs": "15000" };
      const { cluster, client, bank, balances } = await oneBank(flags);
      const banks = { a: bank, b: await cluster.bank(server, "b", flags) };
      const [runs, holds] = [
        { a: 0, b: 0 },
        { a: Promise.withResolvers<void>(), b: Promise.withResolvers<void>() },
      ];
      const move = (from: "a" | "b", to: "a" | "b", amount: number) =>
        client.transact(async (tx) => {
          runs[from] += 1;
          await tx.on(from).invite((await callee(banks[from].url)).adds(-amount));
          holds[from].resolve();
          await holds[to].promise;
          await tx.on(to).invite((await callee(banks[to].url)).adds(amount));
        });
      const older = move("a", "b", 10);
      await holds.a.promise;
      expect(await Promise.all([older, move("b", "a", 1)])).toMatchObject([
        { kind: "committed" },
        { kind: "committed" },
      ]);
      expect([runs.a, runs.b > 1, await balances(), await banks.b.balances()]).toEqual([
        1,
        true,
        [91, 100],
        [109, 100],
      ]);
    });

    test("a part that waits too long for an outside lock is a conflict", async () => {
      const { client, service, bank, balances } = await oneBank({ "times.lockWaitMs": "100" });
      const outsider = await callee(bank.url);
      await outsider.db.query("BEGIN; SELECT FROM account FOR UPDATE");
      const patient = async (ticket: string) => (
        await service.db.query("SET lock_timeout = '1h'"),
        service.adds(1)(ticket)
      );
      expect(await client.transact((tx) => tx.on("a").invite(patient), { attempts: 1 })).toMatchObject({
        reason: "CONFLICT",
      });
      expect(await balances()).toEqual([100, 100]);
    });

    test("after a restart parts that have voted commit, and others are rolled back", async () => {
      const { cluster, client, service, bank, balances } = await oneBank();
      const vote = Promise.withResolvers<{ vote: string }>();
      (await cluster.application("slow")).vote = () => vote.promise;
      const [voted, open] = [await client.begin(), await client.begin()];
      await voted.on("a").invite(service.adds(1));
      await voted.on("a").invite(async (ticket) => service.db.query(`${await service.join(ticket)}; COMMIT`));
      await voted.on("a").sql("INSERT INTO account VALUES (3, 3)");
      await voted.on("slow").call("wait");
      await open.on("a").invite(service.adds(1, 2));
      const unused = await ticketAt(open);
      const outcome = voted.commit();
      await until("it has voted", () => cluster.stateOf("a", voted.id) === "in-doubt");
      await cluster.stop("a");
      await cluster.serve("a");
      await until("only its parts are left", async () => (await bank.sql("TABLE nemcon.tickets")).length === 2);
      expect(await server.prepared()).toHaveLength(3);
      await expect(service.adds(1, 2)(unused)).rejects.toMatchObject({ code: "NC001" });
      vote.resolve({ vote: "yes" });
      expect([(await outcome).kind, (await open.commit()).kind]).toEqual(["committed", "aborted"]);
      expect(await balances()).toEqual([101, 100, 3]);
    });

    test("a part that is committed manually while the participant is down raises an alarm, and no other part does", async () => {
      const { cluster, client, service, bank, balances } = await oneBank();
      const commit = () => client.transact((tx) => tx.on("a").invite(service.adds(1)));
      // This keeps the marks of decided commits, as a crash right after them does.
      await bank.sql("CREATE RULE keep AS ON DELETE TO nemcon.marks DO INSTEAD NOTHING");
      const { transaction: closed } = await commit();
      const outcomes = cluster.running.get("a")?.participant.engine.outcomes;
      await until("its id is closed", () => outcomes?.isClosed("c", closed ?? "") === true);
      await commit();
      const [committed, rolledBack] = [await client.begin(), await client.begin()];
      await committed.on("a").invite(service.adds(10));
      await rolledBack.on("a").invite(service.adds(10, 2));
      await cluster.stop("a");
      for (const name of await server.prepared())
        await server.endByHand(bank.database, name, name.includes(committed.id) ? "COMMIT" : "ROLLBACK");
      await bank.sql("DROP RULE keep ON nemcon.marks");
      await cluster.serve("a");
      await until("the marks are deleted", async () => (await bank.sql("TABLE nemcon.marks")).length === 0);
      const alarms = cluster.said.split("\n").filter((line) => line.includes('"alarm"'));
      expect(alarms.map((line) => JSON.parse(line) as unknown)).toMatchObject([
        { alarm: "outside-write", transaction: committed.id, msg: expect.stringContaining("committed it manually") },
      ]);
      expect(await balances()).toEqual([112, 100]);
    });

    test("the vote waits until the synchronous standby has the PREPARE", async () => {
      const { cluster, client, service, bank, balances } = await oneBank();
      const tx = await client.begin();
      await tx.on("a").invite(service.adds(1));
      await setStandbys(server, "gone");
      onTestFinished(() => setStandbys(server, ""));
      const outcome = tx.commit();
      const waiting =
        "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE 'DELETE FROM nemcon.marks%'";
      await until("the vote waits", async () => (await bank.sql(waiting)).length === 1);
      expect(cluster.stateOf("a", tx.id)).not.toMatch(/in-doubt|committing/);
      await setStandbys(server, "");
      expect([(await outcome).kind, await balances()]).toEqual(["committed", [101, 100]]);
    });

    test("a holder that works through nemcon need not prepare, unless it has tried to join in SQL", async () => {
      const { client, service, balances } = await oneBank();
      const through = (before: (ticket: string) => Promise<unknown>) =>
        client.transact((tx) =>
          tx
            .on("a")
            .invite((ticket) =>
              client.join(ticket, async (own) => (await before(ticket), own.on("a").sql(ADD, [1, 2]))),
            ),
        );
      expect((await through(async () => undefined)).kind).toBe("committed");
      expect((await through(service.adds(1))).kind).toBe("committed");
      expect(
        await through((ticket) =>
          service
            .adds(-1_000)(ticket)
            .catch(() => undefined),
        ),
      ).toMatchObject(notJoined("rolled back"));
      const sends = (ticket: string) => client.join(ticket, (own) => own.on("a").send("paid", 1));
      expect((await client.transact((tx) => tx.on("a").invite(sends))).kind).toBe("committed");
      const idle = await client.transact((tx) =>
        tx.on("a").invite((ticket) => client.join(ticket, async () => undefined)),
      );
      expect(idle).toMatchObject(notJoined("Nobody joined"));
      expect(await balances()).toEqual([101, 102]);
    });

    test("tickets need no SQL from outside, and no submit gets one", async () => {
      const { cluster, client, service } = await oneBank();
      await cluster.stop("a");
      await cluster.serve("a", { sql: "refused" });
      expect((await client.transact((tx) => tx.on("a").invite(service.adds(1)))).kind).toBe("committed");
      const outcome = await client.submit({ branches: [{ participant: "a", operations: [{ ticket: {} }] }] });
      expect(outcome).toMatchObject({ reason: "STATEMENT_REFUSED", detail: expect.stringContaining("interactive") });
    });

    test("a role that may create nothing serves as before, and is told what tickets need", async () => {
      const { cluster, client, bank } = await oneBank();
      const role = `plain_${bank.database}`;
      await cluster.stop("a");
      await bank.sql(
        "DROP TABLE nemcon.tickets CASCADE",
        `CREATE ROLE ${role} LOGIN`,
        `GRANT USAGE ON SCHEMA nemcon TO ${role}`,
        `GRANT ALL ON account, nemcon.marks, nemcon.nodes, nemcon.ticket_refusals TO ${role}`,
      );
      const database = server.urlOf(bank.database, role);
      await cluster.serve("a", { database });
      expect((await client.submit({ branches: [add("a", 1)] })).kind).toBe("committed");
      const service = await callee(database);
      const order = () => client.transact((tx) => tx.on("a").invite(service.adds(1)));
      const doctor = async () => (await nemcon(["doctor", "--database", database, "--json"])).stdout;
      const grant = `GRANT CREATE ON SCHEMA nemcon TO ${role};`;
      expect(await order()).toMatchObject({ reason: "STATEMENT_REFUSED", detail: expect.stringContaining(grant) });
      expect(await doctor()).toContain(grant);
      await bank.sql(grant);
      expect((await order()).kind).toBe("committed");
      expect(await doctor()).toContain(`services join by nemcon.join, as the role ${role}`);
      await bank.sql("ALTER TABLE nemcon.tickets DISABLE TRIGGER ALL");
      expect(await doctor()).toContain("ENABLE ALWAYS TRIGGER");
    });
  });

test.skipIf(isMissing("postgres"))("without prepared transactions a ticket is refused", async () => {
  const server = await startServer("postgres", { max_prepared_transactions: 0 });
  onTestFinished(() => server.close());
  const cluster = await ExternalCluster.start();
  await cluster.bank(server, "a");
  const outcome = await cluster.client.transact((tx) => tx.on("a").invite(() => expect.unreachable()));
  expect(outcome).toMatchObject({ reason: "CANNOT_PREPARE", detail: expect.stringContaining("ALTER SYSTEM") });
});
