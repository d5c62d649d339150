/**
 * TCC: a wallet with its own storage freezes money (try), and then spends it (confirm) or frees it (cancel).
 * Its participant sends these as /prepare, /commit and /abort, and repeats each until it is answered.
 */

import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { DatabaseSync } from "node:sqlite";

interface Call {
  transaction: string;
  branch: string;
  operations: { arguments: { id: string; amount: number } }[];
}

const db = new DatabaseSync(process.argv[2], { timeout: 5_000 });
const TRY =
  "UPDATE wallet SET money = money - :amount, frozen = frozen + :amount WHERE id = :id AND :amount BETWEEN 1 AND money";
const CONFIRM = "UPDATE wallet SET frozen = frozen - :amount WHERE id = :id";
const CANCEL = "UPDATE wallet SET money = money + :amount, frozen = frozen - :amount WHERE id = :id";

/** A branch's row changes together with the money: so a repeated request does nothing, nor a try after its cancel. */
function step(path: string | undefined, { transaction, branch, operations }: Call): object {
  const known = db
    .prepare("SELECT state, id, amount FROM branches WHERE tx = ? AND branch = ?")
    .get(transaction, branch);
  let [state, payment] = [known?.state, { id: known?.id ?? null, amount: known?.amount ?? null }];
  if (path === "/prepare" && known === undefined) {
    payment = operations[0].arguments;
    state = operations.length === 1 && db.prepare(TRY).run(payment).changes === 1 ? "tried" : "cancelled";
  } else if (path !== "/prepare" && state !== "confirmed") {
    if (state === "tried") db.prepare(path === "/commit" ? CONFIRM : CANCEL).run(payment);
    state = path === "/commit" && state === "tried" ? "confirmed" : "cancelled";
  }
  db.prepare("REPLACE INTO branches VALUES (?, ?, ?, ?, ?)").run(
    transaction,
    branch,
    state ?? null,
    payment.id,
    payment.amount,
  );
  if (path !== "/prepare") return { outcome: state === "confirmed" ? "committed" : "aborted" };
  return state === "cancelled" ? { vote: "no", detail: "The wallet can't pay this." } : { vote: "yes" };
}

async function handle(request: IncomingMessage): Promise<object> {
  if (request.method === "GET")
    return db.prepare(`SELECT tx AS "transaction", branch FROM branches WHERE state = 'tried'`).all();
  const call = (await json(request)) as Call;
  db.exec("BEGIN IMMEDIATE");
  try {
    const answer = step(request.url, call);
    db.exec("COMMIT");
    return answer;
  } finally {
    if (db.isTransaction) db.exec("ROLLBACK");
  }
}

const server = createServer((request, response) => {
  handle(request).then(
    (answer) => response.setHeader("Content-Type", "application/json").end(JSON.stringify(answer)),
    (error: unknown) => response.writeHead(500).end(String(error)),
  );
});
server.listen(0, "127.0.0.1", () => console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}`));
