/** A participant's journal, or its database, comes back from a backup (docs/operate/recovery.md). */

import { copyFileSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { ConnectedClient } from "../../../node/client/client.ts";
import { failureOfError, responseTo } from "../../../node/enlist/requests/own-answers.ts";
import { decisionIn } from "../../../participant/decisions.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { inTurns } from "../../support/counts.ts";
import { isMissing, isPostgres, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { add, ExternalCluster, until } from "../../support/databases/cluster.ts";

/** A branch at `a` with a change of a row and a message. */
function pay(amount: number, id = 1) {
  return {
    participant: "a",
    operations: [...add("a", amount, id).operations, { message: { topic: "paid", body: amount } }],
  };
}

async function commit(cluster: ExternalCluster, branch: ReturnType<typeof pay>, key?: string): Promise<string> {
  const outcome = await cluster.client.submit({ branches: [branch], ...(key && { key }) });
  expect(outcome).toMatchObject({ kind: "committed" });
  return outcome.transaction ?? "";
}

async function backUp(cluster: ExternalCluster): Promise<string> {
  const backup = join(cluster.directory, "backup.db");
  const { stdout, stderr } = await nemcon(["operator", "backup", join(cluster.directory, "a"), backup]);
  expect(stdout, stderr).toContain("Back up its database or application now");
  return backup;
}

async function loseDirectory(cluster: ExternalCluster): Promise<void> {
  await cluster.stop("a");
  await until("a has no link", () => cluster.coordinator.coordinator.linkedParticipants().every((node) => !isA(node)));
  rmSync(join(cluster.directory, "a"), { recursive: true });
  mkdirSync(join(cluster.directory, "a"));
}

/** @param backup null: there is none @returns what the command has printed */
async function restore(cluster: ExternalCluster, backup: string | null, ...more: readonly string[]): Promise<string> {
  const file = join(cluster.directory, "a", "journal.db");
  if (backup !== null) copyFileSync(backup, file);
  const agreed = ["--node", "a", "--at", cluster.coordinator.address, "--reason", "the disk is lost", "--yes"];
  const { code, stdout, stderr } = await nemcon(["operator", "restore", file, ...agreed, ...more]);
  expect({ code, stderr }).toMatchObject({ code: 0 });
  return stdout;
}

function isA(node: string): boolean {
  return /^a(-|$)/.test(node);
}

test("an application's branches of a lost journal end as decided, and no commit lacks its operations", async () => {
  const cluster = await ExternalCluster.start();
  const application = await cluster.application("a");
  const reserve = () => cluster.inDoubt([{ participant: "a", operations: [{ call: "reserve" }] }]);
  const known = await reserve();
  const backup = await backUp(cluster);
  const [aborted, unknown] = [await reserve(), await reserve()];
  const request = application.prepared.get(known.id);
  await loseDirectory(cluster);
  await Promise.all([known.decide("yes"), aborted.decide("no"), unknown.decide("yes")]);
  await restore(cluster, backup);
  await cluster.serve("a");
  await cluster.logs(`${unknown.id} has committed, and its operations were lost`);
  await until("two have ended", () => application.ended.size === 2);
  expect(application.ended.get(known.id)).toEqual({ ...request, did: "commit" });
  expect(application.ended.get(aborted.id)).toMatchObject({ branch: request?.branch, did: "abort" });
  expect([...application.prepared.keys()]).toEqual([unknown.id]);
});

test("a one-phase commit whose result was lost with the journal is unknown, and is not ended by a guess", async () => {
  const cluster = await ExternalCluster.start();
  const application = await cluster.application("a");
  application.loses = (path) => path === "commit";
  // The client asks until its time is over, which is after the test.
  void cluster.client.submit({ branches: [{ participant: "a", operations: [{ call: "reserve" }] }] }).catch(() => null);
  await until("the application has committed", () => application.ended.size === 1);
  const [id = ""] = application.ended.keys();
  await loseDirectory(cluster);
  await restore(cluster, null);
  await cluster.serve("a");
  await until("it has ended", async () => (await cluster.client.transaction(id)).state !== "preparing");
  const status = await cluster.client.transaction(id);
  expect(status).toMatchObject({ state: "heuristic", detail: expect.stringContaining("not known") as unknown });
  expect(decisionIn(status, id, "a")).toBeNull();
});

for (const kind of ["postgres", "mariadb"] as const)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const [nodes, marks] = isPostgres(kind) ? ["nemcon.nodes", "nemcon.marks"] : ["nemcon_nodes", "nemcon_marks"];
    // The tests of prepared branches run on both, since each kind has its own names and statements for them.
    const hasTurn = inTurns(kind, ["postgres", "mariadb"]);
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    async function started() {
      const cluster = await ExternalCluster.start();
      const bank = await cluster.bank(server, "a");
      const marksDeleted = () =>
        until(
          "no mark is left",
          async () => (await bank.sql(`SELECT id FROM ${marks} WHERE owner < 'key'`)).length === 0,
        );
      const nothingPrepared = () => until("nothing is prepared", async () => (await server.prepared()).length === 0);
      const prepare = (name: string, change: string) =>
        bank.sql(
          ...(isPostgres(kind)
            ? ["BEGIN", change, `PREPARE TRANSACTION '${name}'`]
            : [`XA START '${name}'`, change, `XA END '${name}'`, `XA PREPARE '${name}'`]),
        );
      const rollBack = (name: string) =>
        until("it is rolled back", () =>
          server.endByHand(bank.database, name, "ROLLBACK").then(
            () => true,
            () => false,
          ),
        );
      /** Copies the rows of all tables. @returns what puts them back, while the participant is stopped */
      const dump = async () => {
        const tables = ["account", nodes, marks];
        const rows = await Promise.all(tables.map((table) => bank.sql(`SELECT * FROM ${table}`)));
        const statements = tables.flatMap((table, at) => [
          `DELETE FROM ${table}`,
          ...(rows[at] ?? []).map((row) => `INSERT INTO ${table} VALUES ('${row.join("', '")}')`),
        ]);
        return () => bank.sql(...statements);
      };
      return { cluster, bank, marksDeleted, nothingPrepared, prepare, rollBack, dump };
    }

    test.runIf(hasTurn())(
      "a restored journal keeps the name, keys and messages, and what it lacks is listed",
      async () => {
        const { cluster, bank, marksDeleted } = await started();
        const kept = await commit(cluster, pay(1), "first");
        await marksDeleted();
        const backup = await backUp(cluster);
        const lost = await commit(cluster, pay(2));
        await loseDirectory(cluster);
        const said = await restore(cluster, backup);
        expect(said).toContain(lost);
        expect(said).not.toContain(kept);
        expect(said).toContain("only their keys, messages and locks");
        await cluster.serve("a");
        expect(await commit(cluster, pay(1), "first")).toBe(kept);
        await commit(cluster, pay(4));
        expect(await bank.balances()).toEqual([107, 100]);
        const response = await fetch(`http://${cluster.coordinator.address}/v1/messages/paid?at=a&waitMs=0`);
        const { messages } = (await response.json()) as { messages: { body: number; position: string }[] };
        expect(messages.map(({ body }) => body)).toEqual([1, 4]);
        expect(Number(messages[1]?.position)).toBeGreaterThan(2);
      },
    );

    test.runIf(hasTurn())(
      "a key that a restored journal lacks is refused, unless its transaction had aborted",
      async () => {
        const { cluster, bank } = await started();
        const backup = await backUp(cluster);
        const transact = (key: string, amount: number) =>
          cluster.client.transact(
            (tx) =>
              tx
                .on("a")
                .sql(`UPDATE account SET balance = balance + ${amount} WHERE id = 1`)
                .then(() => null),
            { key, keyAt: "a" },
          );
        await commit(cluster, pay(1), "submitted");
        expect(await transact("interactive", 2)).toMatchObject({ kind: "committed" });
        await (await cluster.inDoubt([pay(4)], "aborted")).decide("no");
        const prepared = await cluster.inDoubt([pay(8, 2)], "prepared");
        const hashes = () => bank.sql(`SELECT id FROM ${marks} WHERE owner > 'key'`);
        await until("the aborted key's hash is deleted", async () => (await hashes()).length === 3);
        await loseDirectory(cluster);
        await prepared.decide("yes");
        await restore(cluster, backup);
        await cluster.serve("a");

        const refused = { kind: "aborted", reason: "KEY_EXPIRED", detail: expect.stringContaining("was restored") };
        expect(await cluster.client.submit({ branches: [pay(1)], key: "submitted" })).toMatchObject(refused);
        expect(await cluster.client.submit({ branches: [pay(8, 2)], key: "prepared" })).toMatchObject(refused);
        expect(await transact("interactive", 2)).toMatchObject(refused);
        const lookUp = (cluster.client as ConnectedClient).valueOfKey("interactive", "a", {});
        await expect(lookUp.catch((thrown: unknown) => responseTo(failureOfError(thrown)))).resolves.toMatchObject({
          status: 410,
        });
        const again = await commit(cluster, pay(4), "aborted");
        expect(await commit(cluster, pay(4), "aborted")).toBe(again);
        await expect.poll(() => bank.balances()).toEqual([107, 108]);
      },
    );

    test("no key commits without its hash", async () => {
      const { cluster, bank } = await started();
      await bank.sql(`ALTER TABLE ${marks} ADD CONSTRAINT no_hashes CHECK (owner < 'key')`);

      const outcome = await cluster.client.submit({ branches: [pay(1)], key: "first", timeoutMs: 2_000 });
      expect(outcome).toMatchObject({ kind: "aborted", detail: expect.stringContaining("no_hashes") });
      await bank.sql(`ALTER TABLE ${marks} DROP CONSTRAINT no_hashes`);
      // A branch may have no other write in this database, which would force the hash.
      if (isPostgres(kind))
        await bank.sql(`ALTER TABLE ${marks} ADD CHECK (current_setting('synchronous_commit') = 'on')`);
      await commit(cluster, pay(1), "first");
      await expect.poll(() => bank.balances()).toEqual([101, 100]);
    });

    test("branches of a lost journal end as decided, whether the copy knows them or not", async () => {
      const { cluster, bank, nothingPrepared } = await started();
      await bank.sql("INSERT INTO account VALUES (3, 100), (4, 100)");
      const first = [await cluster.inDoubt([pay(1, 1)]), await cluster.inDoubt([pay(2, 2)])];
      const backup = await backUp(cluster);
      const later = [await cluster.inDoubt([pay(3, 3)]), await cluster.inDoubt([pay(4, 4)])];
      await loseDirectory(cluster);
      await Promise.all([...first, ...later].map(({ decide }, at) => decide(at % 2 === 0 ? "yes" : "no")));
      await restore(cluster, backup);
      await cluster.serve("a");
      await nothingPrepared();
      expect(await bank.balances()).toEqual([101, 100, 103, 100]);
      expect(await cluster.messages("a", "paid")).toEqual([1]);
    });

    test.runIf(hasTurn())(
      "an undecided branch stays until its coordinator decides, whatever the operator has said",
      async () => {
        const { cluster, bank, nothingPrepared } = await started();
        const { id, decide } = await cluster.inDoubt([pay(5)]);
        const backup = await backUp(cluster);
        const [name] = await server.prepared();
        await loseDirectory(cluster);
        await restore(cluster, backup, "--decision", "abort");
        await cluster.serve("a");
        await cluster.logs(`${name} was prepared with a journal that is lost`);
        await commit(cluster, pay(1, 2));
        expect(await server.prepared()).toEqual([name]);
        await decide("yes");
        await nothingPrepared();
        expect(await bank.balances()).toEqual([105, 101]);
        await cluster.logs(`"transaction":"${id}","alarm":"outside-write"`);
      },
    );

    test("a convoy of a lost journal commits once, with all its members", async () => {
      const cluster = await ExternalCluster.start();
      const patient = { "times.convoyMs": "20000", "times.lockWaitMs": "20000" };
      const [a, b] = [await cluster.bank(server, "a", patient), await cluster.bank(server, "b", patient)];
      const submit = () => cluster.client.submit({ branches: [add("a", 1), add("b", 1)] });
      await submit();
      const inTheWay = await cluster.inDoubt([add("b", 50)]);
      const outcomes = Promise.all(Array.from({ length: 8 }, submit));
      await until("the convoy has voted at a", () =>
        (cluster.running.get("a")?.participant.branches() ?? []).some(({ state }) => state === "in-doubt"),
      );
      await loseDirectory(cluster);
      await inTheWay.decide("no");
      await outcomes;
      expect(cluster.coordinator.coordinator.runner.convoys.counts).toMatchObject({ committed: 1, members: 8 });
      await restore(cluster, null);
      await cluster.serve("a");
      await until("nothing is prepared", async () => (await server.prepared()).length === 0);
      expect(await Promise.all([a.balances(), b.balances()])).toEqual([
        [109, 100],
        [109, 100],
      ]);
    });

    test("without a backup, and twice in a row, branches of all its journals end, and no stranger's", async () => {
      const { cluster, bank, prepare, rollBack } = await started();
      const first = await cluster.inDoubt([pay(1, 1)]);
      const stranger = `nc1:${"f".repeat(22)}:${first.id}`;
      await bank.sql(`INSERT INTO ${nodes} VALUES ('${"f".repeat(22)}', 'a', 0)`);
      await prepare(stranger, "INSERT INTO account VALUES (9, 9)");
      await loseDirectory(cluster);
      await restore(cluster, null);
      await cluster.serve("a");
      const second = await cluster.inDoubt([pay(2, 2)]);
      await loseDirectory(cluster);
      await restore(cluster, null);
      await cluster.serve("a");
      await Promise.all([first.decide("yes"), second.decide("yes")]);
      await until("two have ended", async () => (await server.prepared()).length < 2);
      await commit(cluster, pay(4));
      expect(await server.prepared()).toEqual([stranger]);
      await rollBack(stranger);
      expect(await bank.balances()).toEqual([105, 102]);
    });

    test.runIf(hasTurn())("a database that is older than the restored journal is not served", async () => {
      const { cluster, marksDeleted, dump } = await started();
      const putBack = await dump();
      for (const amount of [1, 2]) {
        await commit(cluster, pay(amount));
        await marksDeleted();
      }
      const backup = await backUp(cluster);
      await loseDirectory(cluster);
      await putBack();
      await restore(cluster, backup);
      await cluster.serve("a");
      await cluster.logs("an older copy of the database");
      expect(cluster.said).toContain("There may be more");
    });

    test.runIf(hasTurn())(
      "what a restored database lacks is listed once, with keys, and counted in the refusal",
      async () => {
        const { cluster, bank, marksDeleted, prepare, rollBack, dump } = await started();
        const before = await commit(cluster, pay(1));
        await marksDeleted();
        const putBack = await dump();
        const [lost, marked, prepared] = [
          await commit(cluster, pay(2), "order-2"),
          await commit(cluster, pay(3)),
          await commit(cluster, pay(4)),
        ];
        await cluster.client.submit({
          branches: [{ participant: "a", operations: [{ message: { topic: "t", body: 0 } }] }],
        });
        await marksDeleted();
        await cluster.stop("a");
        await putBack();
        const owner = (await bank.sql(`SELECT owner FROM ${nodes} WHERE participant = 'a'`)).join();
        await bank.sql(`INSERT INTO ${marks} VALUES ('${owner}', '${marked}')`);
        await prepare(`nc1:${owner}:${prepared}`, "UPDATE account SET balance = 0");
        await cluster.serve("a");
        await cluster.logs("It lacks 1 committed transaction,");
        await cluster.logs(`nc1:${owner}:${prepared}`);
        await rollBack(`nc1:${owner}:${prepared}`);
        await bank.sql(/UPDATE .*?' /.exec(cluster.said)?.[0] ?? "");
        await cluster.logs("available again");
        const lists = cluster.said.split("\n").filter((line) => line.includes('"lost":'));
        expect(lists.map((line) => JSON.parse(line) as unknown)).toMatchObject([
          { lost: [{ transaction: lost, key: "order-2" }] },
        ]);
        expect(cluster.said).not.toContain(before);
        expect(cluster.said).not.toMatch(/There may be more|may have some/);
      },
    );

    /** The state of a standby that is so little behind that it has the newest generation. */
    async function withLastCommitLost(isRunning: boolean) {
      const all = await started();
      const { cluster, bank, marksDeleted } = all;
      await commit(cluster, pay(1));
      await marksDeleted();
      const [[row, sequence] = []] = await bank.sql(`SELECT owner, generation FROM ${nodes} WHERE owner LIKE 'row-%'`);
      const lost = await commit(cluster, pay(2), "order-2");
      await marksDeleted();
      if (!isRunning) await cluster.stop("a");
      await bank.sql(
        "UPDATE account SET balance = 101 WHERE id = 1",
        `UPDATE ${nodes} SET generation = ${sequence} WHERE owner = '${row}'`,
      );
      return { ...all, lost };
    }

    test.runIf(hasTurn())(
      "a database that lacks only its last commit is refused, also after a restart, until it is accepted",
      async () => {
        const { cluster, bank, lost } = await withLastCommitLost(true);
        await server.kill();
        await server.start();
        await cluster.logs(`"lost":[{"transaction":"${lost}","key":"order-2"}]`);
        await cluster.stop("a");
        cluster.said = "";
        await cluster.serve("a");
        await cluster.logs("It lacks 1 committed transaction,");
        expect(await cluster.client.submit({ branches: [pay(4)] })).toMatchObject({ reason: "RESOURCE_FAILED" });
        await bank.sql(/UPDATE .*?' /.exec(cluster.said)?.[0] ?? "");
        await cluster.logs("available again");
        await commit(cluster, pay(8));
        expect(await bank.balances()).toEqual([109, 100]);
      },
    );

    test("a confirmed commit that is prepared again is committed again, and nothing is refused", async () => {
      const { cluster, bank, lost, nothingPrepared } = await withLastCommitLost(false);
      const owner = (await bank.sql(`SELECT owner FROM ${nodes} WHERE participant = 'a'`)).join();
      const name = `'nc1:${owner}:${lost}'`;
      const work = [
        "UPDATE account SET balance = 103 WHERE id = 1",
        `INSERT INTO ${marks} VALUES ('${owner}', '${lost}')`,
      ];
      await bank.sql(
        ...(isPostgres(kind)
          ? ["BEGIN", ...work, `PREPARE TRANSACTION ${name}`]
          : [`XA START ${name}`, ...work, `XA END ${name}`, `XA PREPARE ${name}`]),
      );
      await cluster.serve("a");
      await nothingPrepared();
      await commit(cluster, pay(4));
      expect(await bank.balances()).toEqual([107, 100]);
      expect(cluster.said).toContain(`"transaction":"${lost}","alarm":"outside-write"`);
    });

    test("a committed branch that was prepared during a dump is listed as lost", async () => {
      const { cluster, bank, dump, marksDeleted } = await started();
      const { id, decide } = await cluster.inDoubt([pay(5)]);
      const [putBack, backup] = [await dump(), await backUp(cluster)];
      await decide("yes");
      await marksDeleted();
      await loseDirectory(cluster);
      await putBack();
      expect(await restore(cluster, backup)).toContain(id);
      await cluster.serve("a");
      await cluster.logs(`"lost":[{"transaction":"${id}"}]`);
      await cluster.logs("It lacks 1 committed transaction,");
      await bank.sql(/UPDATE .*?' /.exec(cluster.said)?.[0] ?? "");
      await cluster.logs("available again");
    });

    test.runIf(hasTurn())(
      "a branch that has committed since the journal's backup is not lost for lack of its mark",
      async () => {
        const { cluster, bank, marksDeleted } = await started();
        const { decide } = await cluster.inDoubt([pay(5)]);
        const backup = await backUp(cluster);
        await decide("yes");
        await cluster.settled();
        await marksDeleted();
        await loseDirectory(cluster);
        await restore(cluster, backup);
        await cluster.serve("a");
        await commit(cluster, pay(1));
        expect(await bank.balances()).toEqual([106, 100]);
      },
    );

    test.runIf(hasTurn())("a database that does not say how old it is gets a list that may be too long", async () => {
      const { cluster, bank, marksDeleted } = await started();
      const id = await commit(cluster, pay(1));
      await marksDeleted();
      await cluster.stop("a");
      await bank.sql(`DELETE FROM ${nodes}`);
      await cluster.serve("a");
      await cluster.logs("It may have some of them");
      expect(cluster.said).toContain(id);
    });
  });
