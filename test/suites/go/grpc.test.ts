/** Transfers over gRPC from Go to two replicas in Go, on a `nemcon serve` with a standby. */

import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Metadata } from "@grpc/grpc-js";
import { Pool } from "pg";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { enlist } from "../../../node/enlist/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { startPuppet } from "../../contract/puppet.ts";
import { grpcClient, HEALTH } from "../../support/enlist/grpc.ts";
import { patchingHttp } from "../../node/enlist/globals.ts";
import { ownFolder, programOf } from "../../support/programs.ts";
import { byTier } from "../../support/counts.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { runIn } from "../../support/orms.ts";
import { pageOf } from "../../support/manual/page.ts";
import { eventually, Server } from "../../support/processes/processes.ts";

const COUNT = byTier({ quick: 150, ci: 150, soak: 3_000 });
const root = fileURLToPath(new URL("../../../", import.meta.url));
const TABLES = [
  "CREATE TABLE account (id int PRIMARY KEY, balance int)",
  "INSERT INTO account VALUES (0, 0), (1, 0), (2, 0)",
  "CREATE TABLE entry (id int, made_by text)",
];

async function build(folder: string): Promise<string> {
  const take = pageOf("go/README.md#grpc");
  writeFileSync(join(folder, "main.go"), programOf(new URL("transfer.go", import.meta.url), take));
  for (const file of ["go.mod", "go.sum"]) cpSync(join(root, "test/node/enlist/packages", file), join(folder, file));
  const script = `go mod edit -replace "nemcon.invalid/nemcon=$CLONE/go"; ${take("go get")} go build -buildvcs=false -o service .`;
  await runIn(folder, ["sh", "-ec", script], { CLONE: root });
  return join(folder, "service");
}

test.skipIf(isMissing("postgres"))("eight users leave exact sums while all processes are killed in turn", async () => {
  const folder = ownFolder();
  const [program, postgres, ports] = await Promise.all([build(folder), startServer("postgres"), freePorts(4)]);
  onTestFinished(() => postgres.close());
  for (const name of ["teller", "bank", "journal"]) await postgres.create(name, ...(name === "journal" ? [] : TABLES));
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  const served = ["teller", "bank"].map((name) => `${name}=${postgres.urlOf(name)}`);
  const servers = addresses
    .slice(0, 2)
    .map(
      (address) =>
        new Server("serve", address, [
          "serve",
          ...served,
          "--journal",
          postgres.urlOf("journal"),
          "--directory",
          join(folder, address),
        ]),
    );
  onTestFinished(async () => void (await Promise.all(servers.map((each) => each.kill()))));
  for (const each of servers) expect(await each.start(), each.stderr).toBe(true);

  const start = async (words: string[], variables = {}) => {
    const puppet = await startPuppet([program, ...words], folder, variables);
    onTestFinished(async () => void (await puppet.close()));
    return puppet;
  };
  const startBank = (at: number) => start(["bank", postgres.urlOf("bank"), String(ports[at])]);
  const telling = ["teller", postgres.urlOf("teller"), String(COUNT), ...addresses.slice(2)];
  const variables = {
    NEMCON_URL: servers.map(({ address }) => `http://${address}`).join(),
    NEMCON_PARTICIPANT: "teller",
    NEMCON_SERVICES: "bank=bank",
  };
  const [bank] = await Promise.all([startBank(2), startBank(3)]);
  const teller = await start(telling, variables);
  const reaches = (share: number) =>
    eventually(
      `${share} of the transfers are booked`,
      async () => Number(await postgres.sql("bank", "SELECT count(*) FROM entry")) >= share * COUNT,
      200_000,
    );
  await reaches(0.1);
  await bank.close();
  await startBank(2);
  await reaches(0.25);
  await servers[0]!.kill();
  await reaches(0.45);
  await teller.close();
  await runIn(folder, [program, ...telling], variables);

  await eventually("nothing is prepared", async () => (await postgres.prepared()).length === 0);
  const ids = Array.from({ length: COUNT }, (_, at) => at + 1).filter((id) => id % 5 !== 0);
  for (const [name, sign] of [["teller", -1] as const, ["bank", 1] as const]) {
    expect((await postgres.sql(name, "SELECT id FROM entry ORDER BY id")).flat().map(Number)).toEqual(ids);
    expect(Number(await postgres.sql(name, "SELECT sum(balance) FROM account"))).toBe(sign * ids.length);
  }
  expect(await postgres.sql("bank", "SELECT DISTINCT made_by FROM entry")).toHaveLength(2);

  // A caller in Node takes the answer to its probe, and is told of a refusal.
  const [client, pool] = [connect(servers[1]!.address), new Pool({ connectionString: postgres.urlOf("teller") })];
  onTestFinished(() => (client.close(), pool.end()));
  const services = { [`grpc://${addresses[3]}`]: "bank" };
  const service = patchingHttp(() => enlist(pool, { client, participant: "teller", services }));
  const [{ sell }, metadata] = [grpcClient(addresses[3]!), new Metadata()];
  metadata.set("user", "bob");
  // The field 1 of a message, as a text of five digits.
  const credit = (id: number) =>
    service.transact(() => sell(`\n\u0005${id}`, metadata, {}, HEALTH), { timeoutMs: 200_000 });
  expect([(await credit(10_001)).kind, await credit(10_005).catch(String)]).toMatchObject([
    "committed",
    expect.stringContaining("answered 400"),
  ]);
  expect(await postgres.sql("bank", "SELECT id FROM entry WHERE id > 10000")).toEqual([["10001"]]);
});
