/** A process with an open transaction: `open-client.ts ADDRESS CUSTOMER`. It says when it holds the row, and waits. */

import { connect } from "../../../../node/client/index.ts";

const [address = "", customer = ""] = process.argv.slice(2);
const transaction = await connect(address).begin();
const sql = "UPDATE savings SET balance = balance + 1 WHERE customer = ?";
await transaction.on("bank-a").sql(sql, [Number(customer)]);
process.stdout.write("holds the row\n");
process.stdin.resume();
