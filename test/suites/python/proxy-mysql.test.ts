/** Django and SQLAlchemy on MySQL, each behind its proxy, as the caller and as the callee. */

import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { createConnection } from "mariadb";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startPuppet, type Puppet } from "../../contract/puppet.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { pythonOrms } from "../../support/orms.ts";
import { at, placesFor, Sidecars, type Place } from "../../support/processes/sidecars.ts";

/** Each has the driver that the contract's tests leave to the soak. */
const APPLICATIONS = {
  django: { file: "steps.py", driver: "pymysql", other: "sqlalchemy" },
  sqlalchemy: { file: "steps_sqlalchemy.py", driver: "mysqldb", other: "django" },
} as const;
type Name = keyof typeof APPLICATIONS;
const NAMES = ["django", "sqlalchemy"] as const;

describe.skipIf(isMissing("mysql"))("Python on MySQL behind the proxy", () => {
  const group = new Sidecars();
  const applications: Puppet[] = [];
  let mysql: DatabaseServer;
  let places: Record<Name, Place>;

  async function start(name: Name): Promise<void> {
    const { file, driver, other } = APPLICATIONS[name];
    const place = places[name];
    const database = mysql.urlOf(name);
    await mysql.create(name, "CREATE TABLE orders (name varchar(36) PRIMARY KEY)");
    const args = ["--parts", "allowed", "--atomic", "/orders", "--atomic-attempts=1000", "--atomic-timeout-ms", "60s"];
    const sidecar = group.add(place, { database, callees: { [other]: places[other].front }, args });
    const services = JSON.stringify({ [at(places[other].front)]: other });
    const program = [
      ...(await pythonOrms()),
      "-B",
      join(import.meta.dirname, "../../support/stacks/python", file),
    ] as const;
    const PYTHONPATH = join(import.meta.dirname, "../../../python/src");
    const env = { NEMCON_URL: at(place.local), MYSQL_DRIVER: driver, PYTHONPATH };
    applications.push(
      await startPuppet([...program, database, String(place.application), services], group.directory, env),
    );
    await sidecar.start();
  }

  beforeAll(async () => {
    [places, mysql] = await Promise.all([placesFor(NAMES), startServer("mysql"), group.start()]);
    await Promise.all(NAMES.map(start));
  });

  afterAll(async () => {
    await Promise.all(applications.map((each) => each.close()));
    await Promise.all([group.close(), mysql.close()]);
  });

  /** Both services save the order and send a message. @returns the status */
  async function order(caller: Name, key: string, ...lastSteps: string[]): Promise<number> {
    const steps = [`INSERT INTO orders VALUES ('${key}')`, `SEND ${key}`];
    const call = `CALL ${at(places[APPLICATIONS[caller].other].front)}/orders ${JSON.stringify({ steps })}`;
    const response = await fetch(`${at(places[caller].front)}/orders`, {
      method: "POST",
      headers: { "Content-Type": "application/json", "Idempotency-Key": key, Authorization: "ann" },
      body: JSON.stringify({ steps: [...steps, call, ...lastSteps] }),
    });
    await response.arrayBuffer();
    return response.status;
  }

  /** The lock waits for the decision. */
  async function countsAt(name: Name, key: string) {
    const rows = await mysql.sql(name, `SELECT name FROM orders WHERE name = '${key}' FOR UPDATE`);
    const response = await fetch(`${at(places[name].local)}/v1/messages/events?at=${name}`);
    const { messages } = (await response.json()) as { messages: { body: unknown }[] };
    return { rows: rows.length, messages: messages.filter(({ body }) => body === key).length };
  }

  const countsOf = (key: string) => Promise.all(NAMES.map((name) => countsAt(name, key)));

  test.for(NAMES)("an order that begins at %s commits its rows and messages once for its key", async (caller) => {
    const key = randomUUID();
    expect([await order(caller, key), await order(caller, key)]).toEqual([200, 200]);
    await expect.poll(() => countsOf(key)).toEqual(NAMES.map(() => ({ rows: 1, messages: 1 })));
  });

  test.for(NAMES)("an order that fails at %s after its call leaves nothing", async (caller) => {
    const key = randomUUID();
    expect(await order(caller, key, "RAISE")).toBe(500);
    expect(await countsOf(key)).toEqual(NAMES.map(() => ({ rows: 0, messages: 0 })));
  });

  test.for(NAMES)("an order that loses its connection at %s runs again", async (caller) => {
    const key = randomUUID();
    const holder = await createConnection(mysql.urlOf(caller).replace("mysql", "mariadb"));
    onTestFinished(() => holder.end());
    const insert = `INSERT INTO orders VALUES ('${randomUUID()}')`;
    for (const each of ["BEGIN", insert]) await holder.query(each);
    const status = order(caller, key, insert);
    const waiters = () =>
      mysql.sql(caller, `SELECT id FROM information_schema.processlist WHERE info = ${holder.escape(insert)}`);
    await expect.poll(waiters, { interval: 5 }).toHaveLength(1);
    await mysql.sql(caller, `KILL CONNECTION ${(await waiters()).join()}`);
    await holder.query("ROLLBACK");
    expect(await status).toBe(200);
    await expect.poll(() => countsOf(key)).toEqual(NAMES.map(() => ({ rows: 1, messages: 1 })));
  });
});
