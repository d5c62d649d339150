/** After a reset of some SQLite files, or a rename of a participant, the advice leads to a start that commits. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { freshDirectory, nemcon, serving, start } from "../../cli/nemcon.ts";
import { eventually } from "../../support/processes/processes.ts";

const RESET_ALL = "run nemcon operator reset with the data directory and all SQLite files";

const create = (file: string): void => void new Database(file).exec("CREATE TABLE item (id)").close();

test("a file that a reset leaves out is named, and a new name is advised to reset all", async () => {
  const folder = freshDirectory();
  const [data, orders, stock] = [join(folder, "data"), join(folder, "a.db"), join(folder, "b.db")];
  const flags = ["--directory", data, "--wal-extend-bytes", "1MB"];
  const serveAs = (name: string) => ["serve", `${name}=${orders}`, `stock=${stock}`, ...flags];
  const reset = async (...files: string[]) => (await nemcon(["operator", "reset", data, ...files, "--yes"])).stdout;
  const refusalAs = async (name: string): Promise<string> => {
    const { child, finished } = start([...serveAs(name), "--listen", "127.0.0.1:0"]);
    onTestFinished(() => void child.kill("SIGKILL"));
    return (await finished).stderr;
  };
  const commitAs = async (name: string): Promise<void> => {
    const { address, child, finished } = await serving(serveAs(name));
    const client = connect(address);
    const operations = [{ sql: "INSERT INTO item VALUES (1)" }];
    const branches = [name, "stock"].map((participant) => ({ participant, operations }));
    const submit = () => client.submit({ branches, answerWhen: "applied" }).catch(() => null);
    await eventually("it commits", async () => (await submit())?.kind === "committed").finally(() => client.close());
    child.kill("SIGTERM");
    await finished;
  };
  for (const file of [orders, stock]) create(file);
  await commitAs("orders");

  for (const ending of ["", "-wal", "-shm"]) rmSync(stock + ending, { force: true });
  create(stock);
  expect(await reset(stock)).toContain("leaves out 1 of orders, stock,");
  expect(await refusalAs("orders")).toContain(RESET_ALL);
  expect(await reset(orders, stock)).toContain("Start nemcon again");
  await commitAs("orders");

  const renamed = await refusalAs("shop");
  expect(renamed).toContain("Start it as orders");
  expect(renamed).toContain(RESET_ALL);
  expect(renamed).not.toContain("--restore");
  expect(await reset(orders)).toContain("leaves out stock,");
  expect(await reset(orders, stock)).toContain("Start nemcon again");
  await commitAs("shop");
});
