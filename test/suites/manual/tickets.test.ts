/** The examples of the page on tickets run as they stand. */

import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { startServer } from "../../support/database-servers.ts";
import { pageOf } from "../../support/manual/page.ts";
import { Terminal } from "../../support/manual/terminal.ts";
import * as manual from "../../support/manual/sections.ts";

const CLIENT = 'import { connect } from "nemcon";\nconst client = connect("127.0.0.1:7410");\n';

test("a service joins with its own connection, with the library, and over HTTP", async () => {
  const postgres = await startServer("postgres");
  onTestFinished(() => postgres.close());
  await postgres.create("orders", "CREATE TABLE orders (id integer)");
  await postgres.create("stock", "CREATE TABLE stock (free integer CHECK (free >= 2))", "INSERT INTO stock VALUES (5)");
  const terminal = new Terminal();
  const port = String((await freePorts(1))[0]);
  const participants = ["orders", "stock"].map((name) => `--participant ${name}=${postgres.urlOf(name)}`).join(" ");
  await terminal.dev(`nemcon dev --acceptors 0 --coordinators 1 ${participants}`);
  const page = pageOf(manual.clientTickets, manual.tickets);
  const pool = `import { createServer } from "node:http";\nimport pg from "${import.meta.resolve("pg")}";
    const pool = new pg.Pool({ connectionString: "${postgres.urlOf("stock")}" });\n`;
  const order = `${pool}${CLIENT}${page("createServer")}${page(".fetch(")}process.exit();`;
  await terminal.save(order.replaceAll(/\b3000\b/g, port), "order.mjs");
  expect(await terminal.run("node order.mjs")).toBe("committed \n");

  const update = 'await db.query("UPDATE stock';
  for (const ending of ["COMMIT", "ROLLBACK"]) {
    const stray = order.replace(update, `await db.query("${ending}").catch(() => undefined); ${update}`);
    await terminal.save(stray.replaceAll(/\b3000\b/g, port), "stray.mjs");
    expect(await terminal.run("node stray.mjs")).toMatch(/^aborted /);
    expect(await postgres.sql("stock", "TABLE stock")).toEqual([["4"]]);
  }

  const joined = `await client.transact((own) => own.on("stock").invite(async (ticket) => { ${page("client.join")} }))`;
  await terminal.save(`${CLIENT}console.log((${joined}).kind);client.close();`, "join.mjs");
  expect(await terminal.run("node join.mjs")).toBe("committed\n");
  expect(await terminal.run(page("/leave"))).toContain('"outcome":"committed"');

  expect(await terminal.run("node order.mjs")).toMatch(/^aborted stock: .*answered 500\. .*rolled back/);
  expect(await postgres.sql("orders", "TABLE orders")).toEqual([["4711"]]);
  expect(await postgres.sql("stock", "TABLE stock")).toEqual([["2"]]);
});
