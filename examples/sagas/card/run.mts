/** Orders fail in each way around their charge. The exit code is 0 if each card has paid exactly for what was ordered. */

import { newKey } from "nemcon";
import { Program, report, runExample, serve, startCluster, until } from "../harness.mts";
import { order, settle } from "./shop.mts";

const SCHEMA = `CREATE TABLE stock (item TEXT PRIMARY KEY, free INTEGER NOT NULL);
  INSERT INTO stock VALUES ('lamp', 10), ('chair', 0);
  CREATE TABLE orders (key TEXT NOT NULL, item TEXT NOT NULL);`;

/** The provider's books, by idempotency key. */
const [charged, refunded] = [new Set<string>(), new Set<string>()];
const charge = (key: string) => !refunded.has(key) && Boolean(charged.add(key));
/** What happens in place of the next charge with a key. null: its answer is lost. */
const faults = new Map<string, () => Promise<Response | null>>();

await runExample(async () => {
  process.env.PROVIDER_URL = await serve(async (request) => {
    const key = String(request.headers["idempotency-key"]);
    if (request.url === "/refund") return (refunded.add(key), new Response());
    const fault = faults.get(key);
    faults.delete(key);
    if (fault !== undefined) return fault();
    return new Response(null, { status: charge(key) ? 200 : 402 });
  });
  const { client, drained } = await startCluster({ shop: SCHEMA });

  const killed = async (key: string, moment: "before" | "after") => {
    const checkout = new Program("card/checkout.mts", key, "lamp");
    faults.set(key, () => (moment === "after" && charge(key), checkout.kill().then(() => null)));
    await checkout.ended;
  };
  const cases: Record<string, (key: string) => Promise<unknown>> = {
    "nothing fails": (key) => order(client, key, "lamp"),
    "sold out": (key) => order(client, key, "chair"),
    "killed before the charge": (key) => killed(key, "before"),
    "killed after the charge": (key) => killed(key, "after"),
    "killed, ordered again": (key) => killed(key, "after").then(() => order(client, key, "lamp")),
  };
  const keys = new Map(Object.keys(cases).map((name) => [name, newKey()]));
  await Promise.all([...keys].map(([name, key]) => cases[name](key)));

  // A real shop settles all the time. Here it begins late, so that the outcomes do not depend on the machine's speed.
  void settle(client);
  const late = newKey();
  keys.set("slower than its cancellation", late);
  faults.set(late, () => (charge(late), until(() => refunded.has(late)).then(() => new Response())));
  await order(client, late, "lamp").catch(() => "the provider's answer took too long");
  await drained("shop", "charges");
  await drained("shop", "refunds");

  const rows = [...keys].map(async ([name, key]) => {
    const again = await order(client, key, "lamp");
    const orders = (await client.query("shop", "SELECT 1 FROM orders WHERE key = ?", [key])).rows.length;
    const told = again.kind === "committed" ? again.value : again.kind;
    return {
      case: name,
      orders,
      charged: charged.has(key),
      "refund asked": refunded.has(key),
      "a retry is told": told,
    };
  });
  return report(await Promise.all(rows), "Each card has paid for its order, or for nothing.", (row) =>
    row.orders === 0 ? row["refund asked"] : row.orders === 1 && row.charged && !row["refund asked"],
  );
});
