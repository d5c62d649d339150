/**
 * A saga: each step commits by itself, and if one is refused, those before it are compensated in reverse order.
 * A step's work, the taking of its message and the next message are one transaction, so each has its effect once.
 */

import { connect } from "nemcon";

const STEPS = [
  { at: "stock", action: "reserve", compensation: "release" },
  { at: "wallet", action: "debit", compensation: "credit" },
];

interface Progress {
  order: { id: string; count: number; amount: number };
  step: number;
  isUndoing: boolean;
}

await connect().consume<Progress>(
  "checkout",
  { at: "shop", as: "saga", most: 1, timeoutMs: 5_000 },
  async (messages, tx) => {
    for (const { body } of messages) {
      const { order, step } = body;
      const { at, action, compensation } = STEPS[step];
      const url = `${process.env.SERVICES_URL}/${body.isUndoing ? compensation : action}`;
      // Without a 2xx the transaction aborts, with all that the service has done, and the message comes again.
      const response = await tx.on(at).fetch(url, { method: "POST", body: JSON.stringify(order) });
      const { isRefused } = (await response.json()) as { isRefused: boolean };

      const isUndoing = body.isUndoing || isRefused;
      const next = isUndoing ? step - 1 : step + 1;
      if (next in STEPS) await tx.on("shop").send("checkout", { order, step: next, isUndoing }, { key: order.id });
      else
        await tx.on("shop").sql("UPDATE orders SET state = ? WHERE id = ?", [isUndoing ? "undone" : "done", order.id]);
    }
  },
);
