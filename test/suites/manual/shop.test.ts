/** The example in examples/shop, as `npm run shop -- --keep` runs it: its own verdict, and then its databases and services. */

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import SqliteDatabase from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/processes/processes.ts";
import { inCi } from "../../support/counts.ts";

const example = fileURLToPath(new URL("../../../examples/shop/run.mts", import.meta.url));
const missing = ["python3", "curl"].filter((program) => spawnSync(program, ["--version"]).error !== undefined);
const needs = missing.length === 0 ? "" : ` (skipped: there is no ${missing.join(" and no ")} here)`;

/** When the wait for the example is given up, in milliseconds. */
const BOUND_MS = 180_000;

test.skipIf(missing.length > 0 && !inCi)(
  `each order is in all databases once, and a name has one owner${needs}`,
  async () => {
    const child = spawn(process.execPath, [example, "--keep"], {
      env: { ...process.env, NODE_OPTIONS: "--conditions=nemcon-source" },
    });
    const ended = once(child, "close");
    onTestFinished(async () => {
      child.kill();
      await ended;
    });
    let text = "";
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (part) => (text += part));
    const open = /databases in (\S+):\n {2}curl (\S+) .*\n {2}curl (\S+)\n/;
    const isOpen = () => Promise.resolve(open.test(text) || child.exitCode !== null);
    await eventually("the shop is open", isOpen, BOUND_MS);
    const [, directory = "", orders = "", stock = ""] = open.exec(text) ?? [];
    expect(directory, text).not.toBe("");

    const read = (team: string, sql: string): unknown[] => {
      const database = new SqliteDatabase(join(directory, `${team}.db`), { readonly: true });
      const rows = database.prepare(sql).raw().all();
      database.close();
      return rows;
    };
    const placed = () => read("orders", "SELECT id, amount FROM orders ORDER BY id");
    const invoiced = () => read("payments", "SELECT order_id, amount FROM invoices ORDER BY order_id");
    const before = placed();
    expect(before).toHaveLength(Number(/(\d+) customers/.exec(text)?.[1]));
    expect(invoiced()).toEqual(before);
    expect(read("stock", "SELECT sum(sold) FROM stock")).toEqual(read("orders", "SELECT sum(quantity) FROM orders"));
    expect(read("payments", "SELECT sum(charged) FROM accounts")).toEqual(
      read("orders", "SELECT sum(amount) FROM orders"),
    );

    const post = async (url: string, body: object, key = "mine") => {
      const headers = { "Content-Type": "application/json", "Idempotency-Key": key };
      const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
      return { status: response.status, body: await response.json() };
    };
    const tooMany = { customer: "ada", item: "chair", quantity: 150 };
    expect(await post(orders, tooMany)).toEqual({
      status: 409,
      body: { error: "stock: There is not enough in stock." },
    });
    expect(await post(stock, { item: "chair", quantity: 150 })).toMatchObject({ status: 200 });
    const order = { ...tooMany, quantity: 1 };
    const answer = await post(orders, order);
    expect(answer).toMatchObject({ status: 201 });
    expect(await post(orders, order)).toEqual(answer);
    expect(placed()).toHaveLength(before.length + 1);
    expect(await (await fetch(orders)).json()).toHaveProperty([0], expect.objectContaining(order));
    await eventually("it has an invoice", () => Promise.resolve(invoiced().length > before.length));
    expect(invoiced()).toEqual(placed());

    expect(await post(`${stock}/reservations`, order), "without a ticket").toMatchObject({ status: 400 });

    const emails = ["a", "b", "c", "d", "e", "f"].map((each) => `${each}@example.com`);
    const signUp = async (email: string): Promise<Awaited<ReturnType<typeof post>>> => {
      const told = await post(`${orders}/customers`, { name: "lee", email }, email);
      return told.status === 503 ? signUp(email) : told;
    };
    const told = await Promise.all(emails.map(signUp));
    const winner = emails[told.findIndex(({ status }) => status === 201)];
    const taken = { status: 409, body: { error: "users: The name lee is taken." } };
    expect(told).toEqual(
      emails.map((email) => (email === winner ? { status: 201, body: { name: "lee", email } } : taken)),
    );
    const stored = (team: string, table: string) => () => read(team, `SELECT email FROM ${table} WHERE name = 'lee'`);
    await expect.poll(stored("orders", "customers")).toEqual([[winner]]);
    await expect.poll(stored("users", "users")).toEqual([[winner]]);

    child.kill("SIGINT");
    expect(await ended, text).toEqual([0, null]);
    expect(existsSync(directory)).toBe(false);
  },
);
