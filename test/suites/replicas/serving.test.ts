/** What replicas do for their callers: sidecars, TLS and rights, members, MariaDB, and a store that is away. */

import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { makeCertificates } from "../../../cli/certificates/make.ts";
import { connect } from "../../../node/client/index.ts";
import { serveParticipant } from "../../../participant/index.ts";
import { loadConfig } from "../../../runtime/host/config/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { AnyCoordinator } from "../../../node/client/connection/any-coordinator.ts";
import { isMissing, startServer, type ServerKind } from "../../support/database-servers.ts";
import { wayTo } from "../../support/replicas/network.ts";
import { replicas } from "../../support/replicas/replicas.ts";

async function serverWith(kind: ServerKind, ...statements: string[]) {
  const server = await startServer(kind);
  onTestFinished(() => server.close());
  await server.create("shop", "CREATE TABLE entry (id varchar(20))", ...statements);
  return server;
}
const insert = (id: string) => ({
  branches: [{ participant: "shop", operations: [{ sql: `INSERT INTO entry VALUES ('${id}')` }] }],
});
type Members = {
  version: string;
  members: { name: string; address: string; zone: string; state: string; up: boolean }[];
};

test.skipIf(isMissing("postgres"))(
  "each sidecar serves its application, and nothing is decided while the store is away",
  async () => {
    const [server, group] = [await serverWith("postgres"), replicas()];
    const url = server.urlOf("shop");
    const coordinator = await group.add("c", "coordinator", "--journal", url, "--times-lease-ms", "1500");
    await coordinator.start();
    const service = new AnyCoordinator([coordinator.address]);
    const config = {
      node: "shop",
      database: url,
      journal: "database",
      directory: group.directory,
      listen: "127.0.0.1:0",
      coordinators: [coordinator.address],
    };
    const options = {
      log: silentLog(),
      isBesideApplication: true,
      http: { transactions: service, messages: service.messages },
    };
    const sidecars = await Promise.all([1, 2, 3].map(() => serveParticipant(config, options)));
    onTestFinished(async () => (await Promise.all(sidecars.map((each) => each.close())), service.close()));
    await Promise.all(sidecars.map(({ ready }) => ready));
    const post = async (address: string, key: string) => {
      const headers = { "content-type": "application/json", "idempotency-key": key };
      const response = await fetch(`http://${address}/v1/transactions`, {
        method: "POST",
        headers,
        body: JSON.stringify(insert(key)),
      });
      return {
        status: response.status,
        ...((await response.json()) as { outcome?: string; reason?: string; detail?: string }),
      };
    };
    for (const { address } of sidecars) {
      await group.until("it commits", async () => (await post(address, "once")).outcome === "committed");
      expect((await fetch(`http://${address}/readyz`)).status).toBe(200);
    }

    const holder = async (query: string) =>
      (await (await fetch(`http://${sidecars[1]!.address}/v1/locks/a%2Fleader?at=shop${query}`)).json()) as {
        holder: string;
        token: number;
      };
    expect(await holder("")).toEqual({ lock: "a/leader", holder: "", token: 0, leftMs: 0 });
    const client = connect(coordinator.address);
    onTestFinished(() => client.close());
    let after = 0;
    for (const name of ["first", "second"]) {
      const next = holder(`&after=${after}`);
      await client.lock("a/leader", { at: "shop", holder: name }, async ({ token }) => {
        expect(await next).toMatchObject({ holder: expect.stringContaining(name), token });
        expect(await holder(`&after=${token}&waitMs=1`)).toMatchObject({ token });
        after = token;
      });
    }

    await server.kill();
    await group.until(
      "the coordinator gives its name up",
      async () => (await coordinator.metric("nemcon_journals_held")) === 0,
    );
    expect(await post(coordinator.address, "later")).toMatchObject({
      status: 503,
      reason: "JOURNAL_UNAVAILABLE",
      detail: expect.stringContaining("ECONNREFUSED"),
    });
    await expect.poll(() => coordinator.metric("nemcon_journal_store_up")).toBe(0);
    expect((await fetch(`http://${coordinator.address}/readyz`)).status).toBe(503);
    await server.start();
    await group.until(
      "it commits again",
      async () => (await post(sidecars[2]!.address, "later")).outcome === "committed",
    );
    expect((await server.sql("shop", "SELECT id FROM entry ORDER BY id")).flat()).toEqual(["later", "once"]);
  },
);

test.skipIf(isMissing("postgres") || isMissing("mariadb"))(
  "a paused replica at MariaDB is replaced, and changes nothing when it wakes",
  async () => {
    const [store, server, group] = [await serverWith("postgres"), await serverWith("mariadb"), replicas()];
    const coordinator = await group.add("c", "coordinator", "--node", "c");
    const args = [
      "participant",
      "--node",
      "shop",
      "--database",
      server.urlOf("shop"),
      "--journal",
      store.urlOf("shop"),
      "--coordinators",
      coordinator.address,
      "--zone=east",
    ];
    const both = [await group.add("a", ...args), await group.add("b", ...args)];
    await Promise.all(group.all.map((each) => each.start()));
    const client = connect(coordinator.address, { retryBudget: { ratio: 1, reserve: 10_000 } });
    onTestFinished(() => client.close());
    const order = (key: string) =>
      group.until(
        `${key} commits`,
        async () =>
          (await client.submit({ key, timeoutMs: 3_000, ...insert(key) }).catch(() => null))?.kind === "committed",
      );
    await order("before");
    const paused = await group.activeOf(both);
    const listed = async () => {
      const answer = await fetch(`http://${coordinator.address}/v1/members`);
      return ((await answer.json()) as { peers: { address: string; holder: string; zone: string }[] }).peers;
    };
    const [first] = await listed();
    expect(first).toMatchObject({ address: paused.address, zone: "east", holder: expect.stringMatching(/^\w{12}$/) });
    paused.signal("SIGSTOP");
    await order("before");
    expect(await listed()).toMatchObject([{ holder: expect.not.stringContaining(first!.holder) }]);
    const tx = await client.begin();
    await tx.on("shop").sql("INSERT INTO entry VALUES ('open')");
    paused.signal("SIGCONT");
    await group.until("it gives its name up", () => paused.stderr.includes("no longer holds shop"));
    expect((await tx.commit()).kind).toBe("committed");
    await both.find((each) => each !== paused)!.lose();
    await order("after");
    await store.kill();
    await group.until("it closes", () => paused.stderr.includes("shop: the store is not available"));
    await group.until("callers are told that the store is away", async () => {
      const outcome = await client.submit({ timeoutMs: 1_000, ...insert("away") });
      return outcome.kind === "aborted" && /journal of shop is not available.*ECONNREFUSED/.test(outcome.detail);
    });
    expect((await server.sql("shop", "SELECT id FROM entry ORDER BY id")).flat()).toEqual(["after", "before", "open"]);
  },
);

test.skipIf(isMissing("postgres"))("a replica that a peer refuses as replaced logs no alarm", async () => {
  const [server, group] = [await serverWith("postgres"), replicas()];
  const [url, deaf] = [server.urlOf("shop"), new URL(server.urlOf("shop"))];
  const way = await wayTo(() => Number(new URL(url).port));
  deaf.port = String(way.port);
  // A coordinator that the participant has only heard of can't stop it, and is otherwise reason for an alarm.
  const [named, found] = [
    await group.add("named", "coordinator", "--journal", url),
    await group.add("found", "coordinator", "--journal", url),
  ];
  const args = ["participant", "--node", "shop", "--database", url, "--coordinators", named.address];
  const old = await group.add("old", ...args, "--journal", deaf.href, "--times-lease-ms", "600000");
  const successor = await group.add("successor", ...args, "--journal", url, "--times-lease-ms", "1000");
  await Promise.all([named.start(), found.start(), old.start()]);
  await group.until("it is linked to both", async () => {
    const metrics = await (await fetch(`http://${old.address}/metrics`)).text();
    return metrics.match(/^nemcon_peer_up.* 1$/gm)?.length === 2;
  });
  way.cut();
  await successor.start();
  await group.until("it is refused", () =>
    old.stderr.split("\n").some((line) => line.includes("another copy of its journal") && line.includes(found.address)),
  );
  way.mend();
  await group.until("it gives its name up", () => old.stderr.includes("no longer holds shop"));
  expect(group.all.map(({ stderr }) => stderr).join("")).not.toContain('"alarm"');
});

test.skipIf(isMissing("postgres"))(
  "with TLS a caller keeps its name and rights at any replica, and members can be waited for",
  async () => {
    const [server, group] = [await serverWith("postgres"), replicas()];
    const [certs, callers] = [join(group.directory, "certs"), join(group.directory, "callers.yaml")];
    // No certificate has the replicas' own address, 127.0.0.2.
    const roles = [
      { node: "coordinator", role: "coordinator" },
      { node: "shop", role: "participant" },
    ] as const;
    const nodes = roles.map((each) => ({ name: each.node, hosts: ["127.0.0.1"], isNode: true, roles: [each] }));
    await makeCertificates(certs, [...nodes, ...["alice", "bob"].map((name) => ({ name, hosts: [], isNode: false }))], {
      days: 1,
      renew: false,
    });
    writeFileSync(callers, "alice: [submit, read]\nbob: [submit]\n");
    const files = (name: string) => ({
      certificate: join(certs, `${name}.pem`),
      key: join(certs, `${name}.key`),
      authority: join(certs, "authority.pem"),
    });
    const tls = (name: string) => Object.entries(files(name)).flatMap(([key, file]) => [`--tls-${key}`, file]);
    const common = ["--journal", server.urlOf("shop"), "--callers", callers];
    const coordinators = [];
    for (const zone of ["east", "west"])
      coordinators.push(await group.add(zone, "coordinator", ...common, "--zone", zone, ...tls("coordinator")));
    const [east, west] = coordinators.map(({ address }) => address.split(":")[1]!) as [string, string];
    const shop = await group.add(
      "shop",
      "participant",
      "--node",
      "shop",
      "--database",
      server.urlOf("shop"),
      ...common,
      "--coordinators",
      `127.0.0.1:${east}`,
      ...tls("shop"),
    );
    await Promise.all([
      shop.start(),
      ...coordinators.map((each, at) =>
        each.start(["--listen", `0.0.0.0:${[east, west][at]}`, "--address", `127.0.0.2:${[east, west][at]}`]),
      ),
    ]);
    const ask = <Answer = { transaction: string; outcome?: string; reason?: string; state?: string }>(
      who: string,
      port: string,
      path: string,
      body?: object,
      more = {},
    ) =>
      new Promise<Answer>((resolve, reject) => {
        const [cert, key, ca] = Object.values(files(who)).map((file) => readFileSync(file));
        const options = {
          cert,
          key,
          ca,
          method: body ? "POST" : "GET",
          headers: { "content-type": "application/json", ...more },
        };
        request(
          `https://127.0.0.1:${port}/v1/${path}`,
          options,
          (response) => void text(response).then((json) => resolve(JSON.parse(json) as Answer)),
        )
          .on("error", reject)
          .end(body && JSON.stringify(body));
      });
    await group.until(
      "the participant has found the other replica",
      async () => (await ask("alice", west, "transactions", insert("found"))).outcome === "committed",
    );
    const members = (query = "") => ask<Members>("alice", east, `members${query}`);
    await group.until(
      "all agree",
      async () => (await members()).version === (await ask<Members>("alice", west, "members")).version,
    );

    const { transaction } = await ask("alice", west, "transactions/begin", {});
    const [work, steps] = [insert("passed on").branches[0]!.operations, `transactions/${transaction}`];
    expect(await ask("bob", east, `${steps}/branches/shop`, { operations: work })).toMatchObject({
      reason: "CALLER_REFUSED",
    });
    const forged = { authorization: `Replica guess ${Buffer.from("alice").toString("base64url")}` };
    expect(await ask("bob", west, `${steps}/commit`, {}, forged)).toMatchObject({ reason: "JOURNAL_UNAVAILABLE" });
    await ask("alice", east, `${steps}/branches/shop`, { operations: work });
    expect(await ask("alice", east, `${steps}/commit`, {})).toMatchObject({ outcome: "committed" });

    let list = await members();
    expect(
      list.members
        .filter(({ up }) => up)
        .map(({ zone }) => zone)
        .toSorted(),
    ).toEqual(["", "east", "west"]);
    const changed = members(`?after=${list.version}`);
    await coordinators[1]!.lose();
    expect((await changed).version).not.toBe(list.version);
    while (!list.members.some(({ state }) => state === "adopted")) list = await members(`?after=${list.version}`);
    await group.until("the adopted name answers", async () => (await ask("bob", east, steps)).state === "committed");
    expect((await server.sql("shop", "SELECT id FROM entry ORDER BY id")).flat()).toEqual(["found", "passed on"]);
  },
);

test.each([
  [{ database: "shop.db", journal: "database" }, "an SQLite database holds its own journal"],
  [{ database: "http://127.0.0.1/app", journal: "postgres://db/journal" }, "can't tell a paused replica"],
  [{ database: "mariadb://db/shop", journal: "database" }, "only PostgreSQL can hold a journal"],
  [
    { database: "postgres://db/shop", journal: "mariadb://app:secret@db/shop" },
    /^(?![^]*secret)[^]*an address like postgres/,
  ],
])("the journal of %o is refused", (flags, why) => {
  const sources = { file: null, environment: {}, flags: { node: "shop", coordinators: "127.0.0.1:7410", ...flags } };
  expect(() => loadConfig("participant", sources)).toThrow(why);
});
