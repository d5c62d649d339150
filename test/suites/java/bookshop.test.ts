/** Four services on Spring Boot 3, Feign and MySQL, on a `nemcon serve` with a standby. They are in Bookshop.java. */

import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { startPuppet, type Puppet } from "../../contract/puppet.ts";
import { ownFolder } from "../../support/programs.ts";
import { byTier } from "../../support/counts.ts";
import { inSoak } from "../../support/counts.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { javaOrms } from "../../support/orms.ts";
import { eventually, progresses, Server } from "../../support/processes/processes.ts";

/** The purchases before the first kill, and after each. */
const ROUND = byTier({ quick: 16, ci: 16, soak: 300 });
const USERS = 8;
const PRICE = 7;
const PLENTY = 1_000_000;
/** The last user can pay for this many books. */
const AFFORDABLE = 2;
/** A standstill of this length fails the test. */
const STALLED_MS = 200_000;

/** It has no key, so that a purchase which took effect twice would show. */
const ENTRY = "CREATE TABLE entry (id int)";
const FUNDS = Array.from({ length: USERS }, (_, user) => (user === USERS - 1 ? AFFORDABLE * PRICE : PLENTY));
const SCHEMAS = {
  stock: [
    ENTRY,
    "CREATE TABLE book (id int PRIMARY KEY, copies int)",
    `INSERT INTO book VALUES (0, 0), (1, ${PLENTY}), (2, ${PLENTY}), (3, ${PLENTY}), (4, ${PLENTY})`,
  ],
  orders: [ENTRY],
  accounts: [
    ENTRY,
    "CREATE TABLE account (id int PRIMARY KEY, balance int)",
    `INSERT INTO account VALUES ${FUNDS.map((funds, user) => `(${user}, ${funds})`).join()}`,
  ],
};
const CALLEES = { Checkout: ["stock", "orders"], Stock: [], Orders: ["accounts"], Accounts: [] } as const;
type Role = keyof typeof CALLEES;

/** The class path has libraries that these services do not use, and whose start would cost seconds. */
const UNUSED = ["orm.jpa.HibernateJpaAutoConfiguration", "data.jpa.JpaRepositoriesAutoConfiguration"];

async function startServers(mysql: DatabaseServer, folder: string): Promise<Server[]> {
  // The journal that two servers share can only be in PostgreSQL.
  const postgres = await startServer("postgres");
  onTestFinished(() => postgres.close());
  await postgres.create("journal");
  for (const [name, schema] of Object.entries(SCHEMAS)) await mysql.create(name, ...schema);
  const served = Object.keys(SCHEMAS).map((name) => `${name}=${mysql.urlOf(name)}`);
  const words = ["serve", ...served, "--parts", "allowed", "--journal", postgres.urlOf("journal")];
  const servers = (await freePorts(2)).map(
    (port) => new Server("serve", `127.0.0.1:${port}`, [...words, "--directory", join(folder, String(port))]),
  );
  onTestFinished(async () => void (await Promise.all(servers.map((each) => each.kill()))));
  for (const each of servers) expect(await each.start(), each.stderr).toBe(true);
  const { stdout: members } = await nemcon(["members", "--coordinator", servers[1]!.address]);
  const holders = Array.from(members.matchAll(/ participant +up +(\S+)/g), ([, address]) => address);
  expect(holders, "the first server is the active one").toEqual(served.map(() => servers[0]!.address));
  return servers;
}

async function startShop() {
  const folder = ownFolder();
  const source = fileURLToPath(new URL("Bookshop.java", import.meta.url));
  const [java, mysql] = await Promise.all([
    javaOrms(folder, ["-parameters", source], true, "boot-3"),
    startServer("mysql"),
  ]);
  onTestFinished(() => mysql.close());
  const servers = await startServers(mysql, folder);
  const [checkout, stock, orders, accounts] = await freePorts(4);
  const ports: Record<string, number | undefined> = { checkout, stock, orders, accounts };
  const running = new Map<Role, Puppet>();
  onTestFinished(async () => void (await Promise.all(running.values().map((each) => each.close()))));

  const start = async (role: Role): Promise<void> => {
    const name = role.toLowerCase();
    const excluded = role === "Checkout" ? [...UNUSED, "jdbc.DataSourceAutoConfiguration"] : UNUSED;
    const properties = [
      "logging.level.root=warn",
      "server.address=127.0.0.1",
      `server.port=${ports[name]}`,
      `server.tomcat.basedir=${name}`,
      `spring.autoconfigure.exclude=${excluded.map((each) => `org.springframework.boot.autoconfigure.${each}`).join()}`,
      `spring.datasource.url=jdbc:mysql://127.0.0.1:${mysql.port}/${name}?user=root`,
      `nemcon.url=${servers.map(({ address }) => `http://${address}`).join()}`,
      `nemcon.services=${CALLEES[role].map((callee) => `${callee}=${callee}`).join()}`,
      ...CALLEES[role].map(
        (callee) => `spring.cloud.discovery.client.simple.instances.${callee}[0].uri=http://127.0.0.1:${ports[callee]}`,
      ),
    ].map((property) => `--${property}`);
    running.set(role, await startPuppet([...java, "bookshop.Bookshop", role, ...properties], folder));
  };
  const restart = async (role: Role): Promise<void> => {
    await running.get(role)!.close();
    await start(role);
  };
  await Promise.all([start("Checkout"), start("Stock"), start("Orders"), start("Accounts")]);
  return { mysql, active: servers[0]!, origin: `http://127.0.0.1:${checkout}`, restart };
}

/** Each user's purchases follow one another, so the answer to each is known beforehand. */
function* purchasesOf(customer: number) {
  let funds = FUNDS[customer]!;
  for (let id = customer; ; id += USERS) {
    const [book, cancels] = [id % 5, id % 7 === 3];
    const refusal = book === 0 ? "sold out" : funds < PRICE ? "no money" : cancels ? "cancelled" : null;
    if (refusal === null) funds -= PRICE;
    yield { id, customer, book, cancels, expected: refusal ?? `paid ${PRICE}` };
  }
}

const isSkipped = isMissing("mysql") || isMissing("postgres");

test.skipIf(isSkipped)("eight users leave exact sums while all processes are killed in turn", async () => {
  const { mysql, active, origin, restart } = await startShop();
  const answered: { id: number; customer: number; book: number; expected: string; answer: string }[] = [];
  const failures: string[] = [];
  const [closing, ended] = [new AbortController(), new AbortController()];
  onTestFinished(() => ended.abort());
  let outage = Promise.resolve();

  /** A user repeats a purchase under its key until the shop has taken or refused it. */
  const ask = async (query: string): Promise<string> => {
    while (!ended.signal.aborted) {
      try {
        const response = await fetch(`${origin}/buy?${query}`, { method: "POST" });
        if (response.ok) return await response.text();
        failures.push(await response.text());
      } catch (error) {
        failures.push(String(error));
      }
      // More repeats during a restart would only take the processors from it.
      await Promise.allSettled([outage, delay(100)]);
    }
    return "abandoned";
  };
  const users = FUNDS.map(async (_, user) => {
    for (const purchase of purchasesOf(user)) {
      if (closing.signal.aborted || ended.signal.aborted) return;
      const { id, customer, book, cancels } = purchase;
      answered.push({
        ...purchase,
        answer: await ask(`id=${id}&customer=${customer}&book=${book}&cancels=${cancels}`),
      });
    }
  });
  const goesOn = () =>
    progresses(
      () => `purchases are answered\n${failures.slice(-USERS).join("\n")}`,
      () => answered.length,
      answered.length + ROUND,
      STALLED_MS,
    );

  // Each restart costs the start of a JVM, so outside the soak one callee stands for the others.
  const callees: Role[] = inSoak ? ["Accounts", "Orders"] : ["Orders"];
  const kills = [...callees.map((role) => () => restart(role)), () => active.kill(), () => restart("Checkout")];
  for (const kill of kills) {
    await goesOn();
    await eventually("a purchase is prepared in part", async () => (await mysql.prepared()).length > 0, STALLED_MS);
    outage = kill();
    await outage;
  }
  await goesOn();
  const answers = [`paid ${PRICE}`, "sold out", "no money", "cancelled"];
  const hasEach = async () => answers.every((each) => answered.some(({ expected }) => expected === each));
  await eventually("each kind of purchase is answered", hasEach, STALLED_MS);
  closing.abort();
  await Promise.all(users);
  await eventually("nothing is prepared", async () => (await mysql.prepared()).length === 0);

  expect(answered.filter(({ answer, expected }) => answer !== expected)).toEqual([]);
  const paid = answered.filter(({ answer }) => answer.startsWith("paid")).toSorted((a, b) => a.id - b.id);
  const numbers = async (name: string, query: string) => (await mysql.sql(name, query)).flat().map(Number);
  for (const name of Object.keys(SCHEMAS))
    expect(await numbers(name, "SELECT id FROM entry ORDER BY id"), name).toEqual(paid.map(({ id }) => id));
  expect(await numbers("stock", "SELECT copies FROM book WHERE id > 0 ORDER BY id")).toEqual(
    [1, 2, 3, 4].map((id) => PLENTY - paid.filter(({ book }) => book === id).length),
  );
  expect(await numbers("accounts", "SELECT balance FROM account ORDER BY id")).toEqual(
    FUNDS.map((funds, user) => funds - PRICE * paid.filter(({ customer }) => customer === user).length),
  );
});
