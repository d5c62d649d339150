/** What one order of the README costs on the production set-up, in counts that don't drift with the machine. */

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { enlist } from "../../../node/enlist/index.ts";
import { RemoteTransactions } from "../../../runtime/api/grpc/index.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { patchingHttp } from "../../node/enlist/globals.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { serveHttp } from "../../support/http-server.ts";
import { tapPostgres, type Trip } from "../../support/postgres-tap.ts";
import { replicas } from "../../support/replicas/replicas.ts";

const SERVICES = ["orders", "stock"];
const TABLES = ["CREATE TABLE entry (id text)", "CREATE TABLE account AS SELECT 0 AS balance"];
/** The statements of each service, as in `bench --shop`. */
const WORK = [
  "SELECT balance FROM account",
  "UPDATE account SET balance = balance + 1",
  "INSERT INTO entry VALUES ('lamp')",
];

async function setUp() {
  const postgres = await startServer("postgres");
  onTestFinished(() => postgres.close());
  for (const name of ["journal", ...SERVICES]) await postgres.create(name, ...TABLES);
  const tap = () => tapPostgres(postgres.port);
  const [ofServices, ofParticipants, ofJournals] = [await tap(), await tap(), await tap()];
  const group = replicas("shop");
  await nemcon(["certificates", "--directory", group.directory, "--serve", SERVICES.join(), "--callers", "shop"]);
  const serve = [
    ["serve", ...SERVICES.map((name) => `${name}=${ofParticipants.urlOf(name)}`)],
    ["--journal", ofJournals.urlOf("journal"), "--tls", group.directory, "--times-lease-ms", "15s"],
  ].flat();
  for (const name of ["active", "standby"]) {
    const server = await group.add(name, ...serve, "--trace", join(group.directory, `${name}-{node}.trace`));
    await server.start();
    for (const participant of SERVICES) await group.commit(server.address, name, participant);
  }

  const [orders, stock] = SERVICES.map(
    (name) => new Pool({ connectionString: ofServices.urlOf(name), idleTimeoutMillis: 0 }),
  ) as [Pool, Pool];
  onTestFinished(async () => void (await Promise.all([orders.end(), stock.end()])));
  const work = async (pool: Pool) => {
    for (const statement of WORK) await pool.query(statement);
  };
  const { middleware } = enlist(stock);
  const origin = await serveHttp((request, response) =>
    middleware(request, response, () => work(stock).then(() => response.end())),
  );
  const addresses = group.all.map(({ address }) => address);
  const client = group.access.connect(addresses, { defaultTimeoutMs: 60_000 });
  onTestFinished(() => client.close());
  const services = { [origin]: "stock" };
  const service = patchingHttp(() => enlist(orders, { client, participant: "orders", services }));
  const order = (note: (what: string, transaction: string) => void = () => undefined) =>
    service.transact(
      async ({ id }) => {
        note("begun", id);
        await work(orders);
        note("call", id);
        await fetch(origin);
        note("response", id);
      },
      { tickets: SERVICES },
    );
  // These open the connections, and meet both coordinators. Taking turns, the third would begin at the standby.
  await order();
  await order();
  onTestFinished(() => void vi.restoreAllMocks());
  return { group, ofServices, ofParticipants, ofJournals, order };
}

/** A service reads the catalog, and a participant deletes marks, once a second whatever the load. */
const isOfOrder = (sent: string): boolean => !sent.includes("pg_constraint");

describe.skipIf(isMissing("postgres"))("an order", () => {
  test("stays in one process, with fixed counts of statements, round trips and forced writes", async () => {
    const { group, ofServices, ofParticipants, order } = await setUp();
    ofServices.trips.length = 0;
    const calls = (["begin", "execute", "join", "leave", "commit"] as const).map((name) =>
      vi.spyOn(RemoteTransactions.prototype, name),
    );
    const { kind, transaction } = await order();
    expect([kind, calls.map(({ mock }) => mock.calls.length)]).toEqual(["committed", [1, 0, 0, 0, 1]]);

    await Promise.all(ofServices.trips.map(({ answered }) => answered));
    const part = ["BEGIN,SELECT,SAVEPOINT", "SELECT", "RELEASE,SAVEPOINT,UPDATE", "RELEASE,SAVEPOINT,INSERT"];
    const prepare = "SET CONSTRAINTS,SET,PREPARE TRANSACTION";
    const isPrepare = (sent: string): boolean => sent.includes("PREPARE TRANSACTION");
    expect(ofServices.statementsOf((sent) => isOfOrder(sent) && !isPrepare(sent))).toEqual([...part, ...part]);
    await expect
      .poll(() => ofServices.statementsOf(isPrepare).toSorted())
      .toEqual([`RELEASE,SELECT,${prepare}`, `RELEASE,${prepare}`]);
    const ofTickets = ofParticipants
      .statementsOf((sent) => sent.includes(transaction!))
      .filter((tags) => !/DELETE|^(SELECT)?$/.test(tags));
    // A look is repeated while its part is closing.
    expect(ofTickets.filter((tags) => tags !== "SELECT,SELECT")).toEqual(
      ["INSERT", "COMMIT PREPARED"].flatMap((tags) => [tags, tags]),
    );

    for (const server of group.all.toReversed()) await server.kill("SIGTERM");
    const forcedIn = (name: string) =>
      globSync(join(group.directory, `${name}-*.trace*`))
        .flatMap((file) => readFileSync(file, "utf8").split("\n"))
        .filter((line) => line.includes(transaction!) && line.includes('"forced":true'));
    // Two votes and the decision, and then each participant's outcome, for which neither a lock nor the caller waits.
    expect([forcedIn("active").length, forcedIn("standby").length], forcedIn("active").join()).toEqual([5, 0]);
  });

  /**
   * Requests count as one step if all of them are held back until the last has been sent, which shows that none waits for
   * another. All other requests count one by one. The count begins with the work, after the begin.
   */
  test("takes 13 round trips and 3 forced writes in a row, and locks the callee's row for 5 and 3", async () => {
    const { ofServices, ofParticipants, ofJournals, order } = await setUp();
    const isLook = ({ statements }: Trip): boolean => statements().includes("pg_prepared_xact() prepared");
    /** A request with its answer is two hops. */
    const steps: { what: string; hops: number; isForced?: true }[] = [];
    let id = "none yet";
    const together = (what: string, wanted: Record<string, number>) => {
      const held: { kind: string; trip: Trip; release: () => void }[] = [];
      let hasPassed = false;
      const releaseAll = async (): Promise<void> => {
        steps.push({ what, hops: 2, isForced: true });
        // A PREPARE takes its forced write, during which the look is repeated and the votes are forced.
        const prepares = held.filter(({ kind }) => kind === "prepare");
        await Promise.all(prepares.map(({ trip, release }) => (release(), trip.answered)));
        hasPassed = true;
        for (const { release } of held) release();
      };
      return (kind: string, trip: Trip, count = 1) => {
        if (hasPassed) return void (kind === "vote" || steps.push({ what: `a further ${kind}`, hops: 2 }));
        const { promise, resolve } = Promise.withResolvers<void>();
        held.push({ kind, trip, release: resolve });
        const wasMissing = wanted[kind]! > 0;
        wanted[kind]! -= count;
        if (wasMissing && Object.values(wanted).every((left) => left <= 0)) void releaseAll();
        return promise;
      };
    };
    const voting = together("PREPAREs, looks and votes", { prepare: 2, look: 2, vote: 2 });
    const committing = together("COMMIT PREPARED", { commit: 2 });
    const countIn = (sent: string, text: string): number => sent.split(text).length - 1;
    ofServices.hold = (trip) => {
      if (trip.sent.includes("PREPARE TRANSACTION")) return voting("prepare", trip);
      if (isOfOrder(trip.sent)) steps.push({ what: WORK.find((each) => trip.sent.includes(each)) ?? "join", hops: 2 });
      return undefined;
    };
    const hasCommitted = (): boolean => steps.some(({ what }) => what === "COMMIT PREPARED");
    const isAsked = (): boolean => steps.some(({ what }) => what === "commit") && !hasCommitted();
    ofParticipants.hold = (trip) => {
      if (!isAsked() || !trip.sent.includes(id)) return undefined;
      if (trip.sent.includes("COMMIT PREPARED")) return committing("commit", trip);
      // The watch for lock waits asks about the same tickets.
      return isLook(trip) ? voting("look", trip) : undefined;
    };
    ofJournals.hold = (trip) => {
      const { sent } = trip;
      if (!isAsked()) return undefined;
      const hasVote = sent.includes(id) || sent.includes(Buffer.from(id).toString("hex"));
      const votes = hasVote ? countIn(sent, "participant") : 0;
      if (votes > 0) return voting("vote", trip, votes);
      // The first test shows that the coordinator forces one row.
      if (sent.includes("coordinator") && steps.at(-1)?.what === "PREPAREs, looks and votes")
        steps.push({ what: "decision", hops: 2, isForced: true });
      return undefined;
    };
    const commit = Reflect.get(RemoteTransactions.prototype, "commit");
    vi.spyOn(RemoteTransactions.prototype, "commit").mockImplementation(function (this: RemoteTransactions, ...given) {
      steps.push({ what: "commit", hops: 1 });
      return commit.apply(this, given).finally(() => steps.push({ what: "outcome", hops: 1 }));
    });
    const { kind } = await order(
      (what, transaction) => void (what === "begun" ? (id = transaction) : steps.push({ what, hops: 1 })),
    );

    const part = ["join", ...WORK];
    const ending = ["response", "commit", "PREPAREs, looks and votes", "decision", "COMMIT PREPARED", "outcome"];
    expect([kind, steps.map(({ what }) => what)]).toEqual(["committed", [...part, "call", ...part, ...ending]]);
    const countsOf = (some: typeof steps, lessHops = 0) => [
      (some.reduce((sum, { hops }) => sum + hops, 0) - lessHops) / 2,
      some.filter(({ isForced }) => isForced).length,
    ];
    // The lock lasts from the arrival of the UPDATE to that of the COMMIT PREPARED, so one hop of each lies outside.
    const locked = steps.slice(
      steps.findLastIndex(({ what }) => what.startsWith("UPDATE")),
      -1,
    );
    expect({ order: countsOf(steps), lock: countsOf(locked, 2) }).toEqual({ order: [13, 3], lock: [5, 3] });
  });
});
