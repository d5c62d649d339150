/** Services that join through the coordinator, with the library and over HTTP. */

import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { AnyCoordinator } from "../../../node/client/connection/any-coordinator.ts";
import { connect, type Transaction } from "../../../node/client/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { ADD, ExternalCluster } from "../../support/databases/cluster.ts";

const ticketAt = async (tx: Transaction, name = "a") => String((await tx.on(name).run({ ticket: {} })).rows[0]?.[0]);
const notJoined = (text: string) => ({ kind: "aborted", reason: "NOT_JOINED", detail: expect.stringContaining(text) });
const REFUSED = { reason: "TICKET_REFUSED" };

async function twoBanks() {
  const cluster = await ExternalCluster.start();
  for (const name of ["a", "b"]) {
    const database = join(cluster.directory, `${name}.db`);
    new Database(database)
      .exec("CREATE TABLE account (id INTEGER PRIMARY KEY, balance); INSERT INTO account VALUES (1, 100)")
      .close();
    await cluster.serve(name, { database });
  }
  const { client } = cluster;
  const service = connect(cluster.coordinator.address);
  onTestFinished(() => service.close());
  const balances = async () => {
    await cluster.settled();
    return Promise.all(
      ["a", "b"].map(async (name) => (await client.query(name, "SELECT balance FROM account")).rows[0]?.[0]),
    );
  };
  const post = async (path: string, ticket: string, body: object = {}) => {
    const headers = { "Nemcon-Ticket": ticket, "Content-Type": "application/json" };
    const url = `http://${cluster.coordinator.address}/v1/transactions/${path}`;
    return (await fetch(url, { method: "POST", headers, body: JSON.stringify(body) })).json();
  };
  return { cluster, client, service, balances, post };
}

test("a holder works, sends a message and invites a further service, and all commits together", async () => {
  const { cluster, client, service, balances } = await twoBanks();
  const inB = (ticket: string) => service.join(ticket, (tx) => tx.on(tx.participant).sql(ADD, [5, 1]));
  const inA = (ticket: string) =>
    service.join(ticket, async (tx) => {
      // Not waited for: the holder leaves only after them.
      void tx.on(tx.participant).sql(ADD, [-5, 1]);
      void tx.on("a").send("paid", 5);
      void tx.on("b").invite(inB);
      return tx.id;
    });
  const outcome = await client.transact((tx) => tx.on("a").invite(inA));
  expect(outcome).toMatchObject({ kind: "committed", value: outcome.transaction });
  expect([await balances(), await cluster.messages("a", "paid")]).toEqual([[95, 105], [5]]);
});

test("a holder that throws aborts the whole, even if its caller sees a success", async () => {
  const { client, service, balances } = await twoBanks();
  const fails = (ticket: string) =>
    service.join(ticket, async (tx) => {
      await tx.on("a").sql(ADD, [1, 1]);
      throw new RangeError(`no stock for ${ticket}`);
    });
  const outcome = await client.transact((tx) =>
    tx.on("a").invite((ticket) => expect(fails(ticket)).rejects.toThrow("no stock")),
  );
  expect(outcome).toMatchObject(notJoined("it threw RangeError."));
  expect(await balances()).toEqual([100, 100]);
});

test("a commit aborts while a ticket has not been joined, or has not left", async () => {
  const { client, balances, post } = await twoBanks();
  const unused = await client.transact((tx) => tx.on("a").invite(() => undefined));
  expect(unused).toMatchObject({ ...notJoined("Nobody joined with ticket 1"), participant: "a" });
  for (const initiator of ["", "b"]) {
    const tx = await client.begin(initiator === "" ? {} : { initiator });
    const ticket = await ticketAt(tx);
    expect(await post("join", ticket)).toEqual({ transaction: tx.id, participant: "a" });
    await post(`${tx.id}/branches/a`, ticket, { operations: [{ sql: ADD, parameters: [1, 1] }] });
    await tx
      .on("b")
      .sql(ADD, [1, 1], { last: initiator !== "" })
      .catch(() => undefined);
    expect(await tx.commit()).toMatchObject(notJoined("has not left"));
    expect(await post("leave", ticket)).toMatchObject({ outcome: "aborted", reason: "NOT_JOINED" });
  }
  expect(await balances()).toEqual([100, 100]);
});

test("a repeated request aborts, and a made-up or late ticket changes nothing", async () => {
  const { client, service, balances } = await twoBanks();
  const adds = (ticket: string | undefined) => service.join(ticket, (tx) => tx.on("a").sql(ADD, [1, 1]));
  const [twice, once] = [await client.begin(), await client.begin()];
  const repeated = await ticketAt(twice);
  await adds(repeated);
  await expect(adds(repeated)).rejects.toMatchObject(REFUSED);
  expect(await twice.commit()).toMatchObject({ reason: "CONFLICT", detail: expect.stringContaining("joined twice") });
  const ticket = await ticketAt(once);
  for (const other of [undefined, "", once.id, `${once.id}~${"A".repeat(22)}`, ticket.replace(once.id, twice.id)])
    await expect(adds(other)).rejects.toMatchObject(REFUSED);
  await adds(ticket);
  expect((await once.commit()).kind).toBe("committed");
  await expect(adds(ticket)).rejects.toMatchObject(REFUSED);
  expect(await balances()).toEqual([101, 100]);
});

test("over HTTP a ticket takes work only between join and leave, and is in no outcome", async () => {
  const { client, balances, post } = await twoBanks();
  const [tx, other] = [await client.begin(), await client.begin()];
  const asked = await post(`${tx.id}/branches/a`, "", { operations: [{ ticket: {} }] });
  expect(asked).toEqual({ results: [{ rowsAffected: 1, columns: ["ticket"], rows: [[expect.any(String)]] }] });
  const ticket = (asked as { results: { rows: string[][] }[] }).results[0]!.rows[0]![0]!;
  const work = (id = tx.id, more = {}) =>
    post(`${id}/branches/a`, ticket, { operations: [{ sql: ADD, parameters: [1, 1] }], ...more });
  expect([await work(), await post("leave", ticket)]).toMatchObject([REFUSED, REFUSED]);
  await post("join", ticket);
  expect([await work(other.id), await work(tx.id, { last: true })]).toMatchObject([
    REFUSED,
    { reason: "INVALID_REQUEST" },
  ]);
  expect(await work()).toMatchObject({ results: [{ rowsAffected: 1 }] });
  expect([await post("leave", ticket), await post("leave", ticket)]).toEqual([{}, {}]);
  expect(await work()).toMatchObject(REFUSED);
  const both = { operations: [{ ticket: {} }, { sql: "SELECT 1" }] };
  expect(await post(`${tx.id}/branches/a`, "", both)).toMatchObject({ reason: "INVALID_REQUEST" });
  expect((await tx.commit()).kind).toBe("committed");

  const failing = await ticketAt(other, "b");
  await post("join", failing);
  const { detail } = (await post("leave", failing, { failed: `GET /?t=${failing} gave 500` })) as { detail: string };
  expect(detail).toBe(`b: The call with its ticket failed: GET /?t=${other.id}~… gave 500`);
  expect(await balances()).toEqual([101, 100]);
});

test("a repeat gives out no ticket, whose holder could learn what is stored under its key", async () => {
  const { client, balances } = await twoBanks();
  const run = () => client.transact(async (tx) => (await tx.on("a").sql(ADD, [1, 1]), tx.id), { key: "k", keyAt: "a" });
  const { transaction } = await run();
  const repeat = await client.begin({ key: "k", keyAt: "a" });
  await expect(ticketAt(repeat, "b")).rejects.toThrow(transaction!);
  expect(await balances()).toEqual([101, 100]);
});

test("a holder that loses a conflict makes the caller run again", async () => {
  const { client, service, balances } = await twoBanks();
  const older = await client.begin();
  let runs = 0;
  const inA = (ticket: string) =>
    service.join(ticket, async (tx) => {
      await tx.on("a").sql(ADD, [1, 1]);
      if ((runs += 1) === 1)
        await older
          .on("a")
          .sql(ADD, [10, 1])
          .then(() => older.commit());
      await tx.on("a").sql(ADD, [1, 1]);
    });
  const asHttp = (ticket: string) => inA(ticket).catch(() => Promise.reject(new Error("500")));
  expect((await client.transact((tx) => tx.on("a").invite(asHttp))).kind).toBe("committed");
  expect([runs, await balances()]).toEqual([2, [112, 100]]);
});

test("a transaction has a limited number of tickets, and an application takes none", async () => {
  const { cluster, client } = await twoBanks();
  await cluster.application("app");
  const tx = await client.begin();
  await expect(ticketAt(tx, "app")).rejects.toThrow("An application takes no tickets");
  for (let given = 0; given < 64; given += 1) await ticketAt(tx);
  await expect(ticketAt(tx)).rejects.toMatchObject({ reason: "TOO_MANY_OPERATIONS" });
});

test("a rollback to a savepoint undoes only its sender's work, or aborts, also as the last work", async () => {
  const { client, service, balances } = await twoBanks();
  /** The ticket is given first, since SQLite refuses to roll back over that. @returns the call to its holder */
  const adder = async (tx: Transaction) => {
    const ticket = await ticketAt(tx);
    return () => service.join(ticket, (own) => own.on("a").sql(ADD, [1, 1]));
  };
  const undoes = (tx: Transaction, meanwhile: () => unknown) =>
    tx.on("a").invite((ticket) =>
      service.join(ticket, async (own) => {
        await own.on("a").sql("SAVEPOINT attempt");
        await own.on("a").sql(ADD, [10, 1]);
        await meanwhile();
        await own.on("a").sql("ROLLBACK TO attempt");
      }),
    );
  const refused = { reason: "STATEMENT_REFUSED", detail: expect.stringContaining("work of another service") };
  expect(await client.transact(async (tx) => undoes(tx, await adder(tx)))).toMatchObject(refused);
  const last = await client.begin({ initiator: "a" });
  const adds = await adder(last);
  await last.on("a").sql("SAVEPOINT attempt");
  await adds();
  await last
    .on("a")
    .sql("ROLLBACK TO attempt", [], { last: true })
    .catch(() => undefined);
  expect(await last.commit()).toMatchObject(refused);
  expect((await client.transact(async (tx) => (await adder(tx))().then(() => undoes(tx, () => undefined)))).kind).toBe(
    "committed",
  );
  expect(await balances()).toEqual([101, 100]);
});

test("a sidecar's holder works at the coordinator that it has joined, while the first of its list is down", async () => {
  const { cluster, client, balances } = await twoBanks();
  const [closed] = await freePorts(1);
  const sidecar = new AnyCoordinator([`127.0.0.1:${closed}`, cluster.coordinator.address]);
  onTestFinished(() => sidecar.close());
  const caller = { leftMs: 60_000, signal: null };
  const operations = [{ kind: "sql", statement: ADD, parameters: [5, 1], expectRows: 1 }] as const;
  const work = async (ticket: string) => {
    const { transaction, participant } = await sidecar.join(caller, ticket);
    await sidecar.execute(caller, { transaction, participant, ticket, operations, timeoutMs: 0, last: false });
    await sidecar.leave(caller, { ticket, failed: "" });
  };
  await client.transact((tx) => tx.on("a").invite(work));
  expect(await balances()).toEqual([105, 100]);
});
