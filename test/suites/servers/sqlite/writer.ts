/** An application on better-sqlite3. It runs a program for each line, and answers `ok` or its error. */

import { createInterface } from "node:readline";
import Database from "better-sqlite3";
import { connect } from "../../../../node/client/index.ts";
import { lenderOf } from "../../../../node/enlist/adapters/sqlite/service.ts";
import { WriteTurn } from "../../../../node/enlist/routes/sqlite/write-turn.ts";
import { enlistSqlite } from "../../../../node/enlist/index.ts";
import { runProgram } from "./programs.ts";

const [file, address, planted] = process.argv.slice(2);
if (planted === "no turns") Object.defineProperty(WriteTurn.prototype, "isBranchPrepared", { value: false });
const open = () => new Database(file, { timeout: 100_000 });
const borrow = lenderOf(enlistSqlite({ client: connect(address), participant: "shop", open }));

for await (const line of createInterface(process.stdin)) {
  const connection = await borrow();
  try {
    await connection.run("BEGIN");
    await runProgram(JSON.parse(line), (sql, values) => connection.run(sql, values));
    await connection.run("COMMIT");
    process.stdout.write("ok\n");
  } catch (error) {
    process.stdout.write(`${String(error)}\n`);
  } finally {
    connection.release();
  }
}
process.exit();
