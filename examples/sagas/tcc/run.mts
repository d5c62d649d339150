/** Orders are paid from a TCC wallet that is killed. The exit code is 0 if each is paid once or not at all. */

import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { directory, Program, proxy, report, runExample, startCluster, until, type Fault } from "../harness.mts";

await runExample(async () => {
  const file = join(directory, "wallet.db");
  const db = new DatabaseSync(file, { timeout: 5_000 });
  db.exec(`CREATE TABLE wallet (id TEXT PRIMARY KEY, money INTEGER NOT NULL, frozen INTEGER NOT NULL);
    CREATE TABLE branches (tx TEXT, branch TEXT, state TEXT NOT NULL, id TEXT, amount INTEGER, PRIMARY KEY (tx, branch))`);
  const wallet = new Program("tcc/wallet.mts", file);
  const network = await proxy(wallet);
  const { client } = await startCluster({
    shop: "CREATE TABLE orders (id TEXT NOT NULL)",
    wallet: new URL(network.url),
  });

  const run = async (id: string, work: (id: string) => Promise<string>, ...faults: Fault[]) => {
    db.prepare("INSERT INTO wallet VALUES (?, 100, 0)").run(id);
    network.expect(faults);
    const outcome = await work(id);
    const read = () => db.prepare("SELECT money, frozen FROM wallet WHERE id = ?").get(id) ?? {};
    await until(() => network.isQuiet() && read().frozen === 0);
    const orders = (await client.query("shop", "SELECT 1 FROM orders WHERE id = ?", [id])).rows.length;
    return { case: id, calls: network.calls.join(" "), outcome, orders, money: read().money };
  };
  const order = (amount: number, signal?: AbortSignal) => async (id: string) => {
    const branches = [
      { participant: "shop", operations: [{ sql: "INSERT INTO orders VALUES (?)", parameters: [id] }] },
      { participant: "wallet", operations: [{ call: "pay", arguments: { id, amount } }] },
    ];
    return (await client.submit({ branches, signal })).kind;
  };
  /** Sends what a network that reorders requests would deliver. */
  const overtake = async (id: string) => {
    const body = JSON.stringify({
      transaction: "late",
      branch: "wallet",
      operations: [{ arguments: { id, amount: 30 } }],
    });
    await fetch(`${network.url}/abort`, { method: "POST", body });
    const response = await fetch(`${network.url}/prepare`, { method: "POST", body });
    return `votes ${((await response.json()) as { vote: string }).vote}`;
  };
  const impatience = new AbortController();
  let hasGivenUp = false;
  const giveUp = () => (impatience.abort(), until(() => hasGivenUp));

  const rows = [
    await run("nothing fails", order(30)),
    await run("too little money", order(101)),
    await run(
      "killed after try and confirm",
      order(30),
      { after: "prepare", kill: wallet },
      { after: "commit", kill: wallet },
    ),
    await run(
      "killed after try and cancel",
      (id) => order(30, impatience.signal)(id).finally(() => (hasGivenUp = true)),
      { after: "prepare", kill: wallet, meanwhile: giveUp },
      { after: "abort", kill: wallet },
    ),
    await run("a cancel overtakes its try", overtake),
  ];
  return report(rows, "Each order is paid once, and no money stays frozen.", ({ outcome, orders, money }) =>
    outcome === "committed" ? orders === 1 && money === 70 : orders === 0 && money === 100,
  );
});
