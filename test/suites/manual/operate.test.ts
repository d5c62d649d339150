/** The examples of the pages on operating nemcon run as they stand. */

import { expect, test } from "vitest";
import { pageOf } from "../../support/manual/page.ts";
import { Terminal } from "../../support/manual/terminal.ts";
import * as manual from "../../support/manual/sections.ts";

const tables = (...names: string[]): string =>
  names.map((name) => `sqlite3 ${name}.db "CREATE TABLE item (id INTEGER PRIMARY KEY)"`).join("\n");
const INSERT = '"INSERT INTO item DEFAULT VALUES"';
/** Otherwise a coordinator finds its link to a paused participant broken, and aborts before the test has killed it. */
const PATIENT = "--links-ping-timeout-ms 600000";

test("a machine of a cluster, its callers, and servers one by one", async () => {
  const deployment = pageOf(manual.servers);
  const security = pageOf(manual.security);
  const machine = new Terminal();
  await machine.save(`${deployment("machines:")}callers: callers.yaml\nwal: { extendBytes: 1MB }\n`);
  await machine.save(security("others:"));
  await machine.run(`${tables("payments")}\n${deployment("--config cluster.yaml --callers")}`);
  await machine.run(deployment("nemcon serve"));
  expect(await machine.run(security("nemcon tx list"))).toContain('{"transactions":[]');
  await machine.run(`${security("pkcs12")}test -s anna.p12`);
  await machine.run(security("openssl rand"));
  await machine.until(security("Bearer").trim(), '{"transactions":[]');
  expect(await machine.run(security("--renew"))).toContain("anna");

  const single = new Terminal();
  await single.run(`${tables("payments")}\n${deployment("--participants")}`);
  await single.run("export NEMCON_TLS_CERTIFICATE=certs/shop.pem NEMCON_TLS_KEY=certs/shop.key");
  await single.until(`nemcon tx submit --coordinator 10.0.0.1:7410 --on payments ${INSERT}`, "committed");
});

test("an acceptor, a coordinator and two participants are lost, one after the other", async () => {
  const terminal = new Terminal();
  const page = pageOf(manual.recovery);
  // test/suites/recovery/one-machine.test.ts runs these.
  for (const words of ["stock.db --restore", "litestream replicate", "litestream restore"]) page(words);
  const start = (name: string, command: string, port: number) =>
    terminal.run(
      `nemcon ${command} --node ${name} --listen 127.0.0.1:${port} --log-level error &\n${name.replace("-", "_")}=$!`,
    );
  const kill = (name: string) => terminal.run(`kill -9 $${name}; wait $${name} || true`);
  const acceptor = (number: number, port: number): string => `acceptor-${number}@127.0.0.1:${port}`;
  const coordinator = (third: string) =>
    start(
      "coordinator-1",
      `coordinator --directory data/coordinator --protocol-default 2pc ${PATIENT} --acceptors ${acceptor(1, 7450)},${acceptor(2, 7451)},${third}`,
      7410,
    );
  const bank = (name: string, port: number) =>
    start(name, `participant --database data/${name}.db --coordinators 127.0.0.1:7410`, port);
  const transfer = `nemcon tx submit --coordinator 127.0.0.1:7410 --on bank-a ${INSERT} --on bank-b ${INSERT}`;

  await terminal.run(`mkdir data\n${tables("data/bank-a", "data/bank-b")}`);
  for (const number of [1, 2, 3])
    await start(`acceptor-${number}`, `acceptor --directory data/acceptor-${number}`, 7449 + number);
  await coordinator(acceptor(3, 7452));
  await bank("bank-a", 7420);
  await bank("bank-b", 7421);
  await terminal.until(transfer, "committed");

  await kill("acceptor_3");
  await terminal.run(page("nemcon acceptor"));
  expect(await terminal.run(page("reconfigure"))).toContain("acceptor-4");
  await terminal.run(page("operator backup"));
  const examples = (await terminal.run("nemcon operator backup --help")).match(/(?<=^ {2}\$ ).*/gm) ?? [];
  expect(await terminal.run(`rm backup/bank-a.db\n${examples.join("\n")}`)).toMatch(/bank-a as of[^]*"coordinator"/);

  await terminal.run(`kill -STOP $bank_b\n${transfer} --timeout-ms 3600000 > /dev/null 2>&1 & client=$!`);
  await terminal.until("curl http://127.0.0.1:7420/v1/in-doubt", '"in-doubt"');
  await kill("coordinator_1");
  await kill("bank_b");
  await terminal.run("kill $client || true");
  const [id = ""] = /coordinator-1\.\S+/.exec(await terminal.run(page("operator locks"))) ?? [];
  terminal.replaced.set("coordinator-1.0001.00000001", id);
  expect(await terminal.run(page("operator resolve"))).toContain("heuristic");
  await terminal.run(page("operator forget"));

  await terminal.run("rm data/coordinator/*; cp backup/journal.db data/coordinator/");
  expect(await terminal.run(page("restore data/coordinator"))).toMatch(/coordinator-1-[\da-f]{8}/);
  await coordinator(acceptor(4, 7453));
  expect(await terminal.run(page("operator retire"))).toContain("bank-b");

  await kill("bank_a");
  await terminal.run("rm data/bank-a.db*; cp backup/bank-a.db data/");
  expect(await terminal.run(page("restore data/bank-a.db"))).toMatch(/bank-a-[\da-f]{8}/);
  await bank("bank-a", 7420);
  await terminal.until(`nemcon tx submit --coordinator 127.0.0.1:7410 --on bank-a ${INSERT}`, "committed");
  // servers.test.ts runs this one, over PostgreSQL.
  page("--node orders");
});
