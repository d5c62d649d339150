/** Sagas run while their processes are killed. The exit code is 0 if each is done, or has left everything as it was. */

import { Program, proxy, report, runExample, startCluster, until, type Fault } from "../harness.mts";

/** Each order has an item and a wallet of its own, with 10 pieces and 100 coins. */
const SCHEMAS = {
  shop: "CREATE TABLE orders (id TEXT PRIMARY KEY, state TEXT NOT NULL)",
  stock: "CREATE TABLE stock (id TEXT PRIMARY KEY, free INTEGER NOT NULL DEFAULT 10)",
  wallet: "CREATE TABLE wallet (id TEXT PRIMARY KEY, money INTEGER NOT NULL DEFAULT 100)",
};

await runExample(async () => {
  const { client } = await startCluster(SCHEMAS);
  const services = new Program("saga/services.mts");
  const network = await proxy(services);
  process.env.SERVICES_URL = network.url;
  const orchestrator = new Program("saga/orchestrator.mts");

  const run = async (id: string, count: number, amount: number, ...faults: Fault[]) => {
    network.expect(faults);
    const insert = (table: string) => ({ sql: `INSERT INTO ${table} (id) VALUES (?)`, parameters: [id] });
    const first = { order: { id, count, amount }, step: 0, isUndoing: false };
    const begun = await client.submit({
      branches: [
        { participant: "stock", operations: [insert("stock")] },
        { participant: "wallet", operations: [insert("wallet")] },
        {
          participant: "shop",
          operations: [
            { sql: "INSERT INTO orders VALUES (?, 'open')", parameters: [id] },
            { message: { topic: "checkout", key: id, body: first } },
          ],
        },
      ],
    });
    if (begun.kind !== "committed") throw new Error(`The saga "${id}" is ${begun.kind} at its start.`);
    const ended = "SELECT 1 FROM orders WHERE id = ? AND state <> 'open'";
    await until(async () => (await client.query("shop", ended, [id])).rows.length > 0);
    const read = await client.transact(async (tx) => {
      const one = async (at: string, sql: string) => (await tx.on(at).sql(`${sql} WHERE id = ?`, [id])).rows[0][0];
      return {
        state: await one("shop", "SELECT state FROM orders"),
        free: await one("stock", "SELECT free FROM stock"),
        money: await one("wallet", "SELECT money FROM wallet"),
      };
    });
    if (read.kind !== "committed") throw new Error(`The reading of "${id}" is ${read.kind}.`);
    return { case: id, calls: network.calls.join(" "), ...read.value };
  };

  const rows = [
    await run("nothing fails", 2, 30),
    await run("sold out", 11, 30),
    await run("too little money", 2, 101),
    await run("service killed after the debit", 2, 30, { after: "debit", kill: services }),
    await run("saga killed after the release", 2, 101, { after: "release", kill: orchestrator }),
  ];
  return report(rows, "Each step and each compensation had its effect once.", ({ state, free, money }) =>
    state === "done" ? free === 8 && money === 70 : state === "undone" && free === 10 && money === 100,
  );
});
