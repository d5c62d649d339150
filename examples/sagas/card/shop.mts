/** A card charge can't be prepared, so it is made at once, and refunded unless its order commits. */

import type { Client } from "nemcon";

/** How long an order may take before it is cancelled. A real shop would wait for some minutes. */
const PATIENCE_MS = 1_000;

/** The provider does each action once for a key, and refuses a charge that arrives after its refund. */
async function card(action: "charge" | "refund", key: string): Promise<void> {
  const request = { method: "POST", headers: { "Idempotency-Key": key }, signal: AbortSignal.timeout(5_000) };
  const response = await fetch(`${process.env.PROVIDER_URL}/${action}`, request);
  if (!response.ok) throw new Error(`The provider answered the ${action} with ${response.status}.`);
}

/** @param key from `newKey()`. It is used once: by the order or, if that has not committed in time, by its cancellation */
export async function order(client: Client, key: string, item: string) {
  const reminder = { message: { topic: "charges", body: key, delayMs: PATIENCE_MS } };
  const noted = await client.submit({ branches: [{ participant: "shop", operations: [reminder] }] });
  if (noted.kind !== "committed") throw new Error("Send the order again, with the same key.");
  return client.transact(
    async (tx) => {
      // The charge comes first, so that no row is locked while the provider works.
      await card("charge", key);
      await tx
        .on("shop")
        .sql("UPDATE stock SET free = free - 1 WHERE item = ? AND free > 0", [item], { expect: { rows: 1 } });
      await tx.on("shop").sql("INSERT INTO orders VALUES (?, ?)", [key, item]);
      return "paid";
    },
    { key, keyAt: "shop" },
  );
}

/** Runs until the client is closed. */
export function settle(client: Client) {
  return Promise.all([
    client.consume<string>("charges", { at: "shop", as: "cancel" }, async (messages) => {
      for (const { body: key } of messages) {
        // If the order has committed, the function does not run. Otherwise the order can't commit any more.
        const outcome = await client.transact(
          async (tx) => {
            await tx.on("shop").send("refunds", key);
            return "cancelled";
          },
          { key, keyAt: "shop" },
        );
        if (outcome.kind !== "committed") throw new Error(`The cancellation of ${key} is ${outcome.kind}.`);
      }
    }),
    client.consume<string>("refunds", { at: "shop", as: "refund" }, async (messages) => {
      for (const { body: key } of messages) await card("refund", key);
    }),
  ]);
}
