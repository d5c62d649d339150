/** The console of a coordinator: its JSON, and its page in a browser. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Client, credentials } from "@grpc/grpc-js";
import type { Page } from "playwright-core";
import { expect } from "vitest";
import { channelOptions, services } from "../../runtime/net/grpc/index.ts";
import type { ClusterOverview, ListView, TransactionView } from "../../runtime/api/http/index.ts";
import { nemcon } from "../cli/nemcon.ts";

export class ConsoleApi {
  readonly url: string;

  constructor(address: string) {
    this.url = `http://${address}`;
  }

  async get<Answer>(path: string): Promise<Answer> {
    const response = await fetch(`${this.url}/v1/cluster${path}`);
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return (await response.json()) as Answer;
  }

  readonly overview = (): Promise<ClusterOverview> => this.get("");
  readonly titles = async (): Promise<string[]> => (await this.overview()).problems.map(({ title }) => title);
  readonly transaction = (id: string): Promise<TransactionView> => this.get(`/transactions/${id}`);
  readonly list = (query: Record<string, string> = {}): Promise<ListView> =>
    this.get(`/transactions?${new URLSearchParams(query).toString()}`);

  async post(path: string, body: unknown, headers: Record<string, string> = {}) {
    const response = await fetch(`${this.url}/v1/cluster${path}`, {
      method: "POST",
      headers: { "Content-Type": "application/json", ...headers },
      body: JSON.stringify(body),
    });
    return {
      ...((await response.json()) as { text?: string; reason?: string; detail?: string }),
      status: response.status,
    };
  }
}

/** Holds `tx show` and `operator locks`, as text and as JSON, to what the console tells of a branch that stands still. */
export async function expectLocksAlike(coordinator: string, participant: string, transaction: string): Promise<void> {
  const { branches } = await new ConsoleApi(coordinator).transaction(transaction);
  const { locks, waitsFor, waiters, waitingSessions } = branches.find((each) => each.participant === participant)!;
  const shown = { locks, waitsFor, waiting: waiters, waitingSessions, locksUnknown: "" };
  for (const [own, command] of [
    [participant, ["tx", "show", transaction, "--coordinator", coordinator]],
    [transaction, ["operator", "locks", participant, "--at", coordinator]],
  ] as const) {
    const json = async (): Promise<unknown> => JSON.parse((await nemcon([...command, "--json"])).stdout).branches;
    await expect.poll(json, { interval: 200 }).toContainEqual(expect.objectContaining(shown));
    const line = async () => (await nemcon(command)).stdout.split("\n").find((each) => each.startsWith(`${own} `));
    const texts = [...locks, ...waitsFor, ...waiters, ...waitingSessions];
    await expect
      .poll(line, { interval: 200 })
      .toSatisfy((found = "") => texts.every((text) => String(found).includes(text)));
  }
}

/**
 * Holds the console, `operator in-doubt` and the metrics to listing a transaction that waits.
 *
 * @param scraped the process of the node at which it waits
 */
export async function expectListed(
  coordinator: string,
  transaction: string,
  state: string,
  scraped = coordinator,
): Promise<void> {
  const [api, entry] = [new ConsoleApi(coordinator), expect.objectContaining({ transaction, state })];
  await expect.poll(async () => (await api.overview()).inDoubt, { interval: 200 }).toContainEqual(entry);
  expect((await api.list({ state: "in-doubt" })).transactions).toMatchObject([{ transaction }]);
  const { stdout } = await nemcon(["operator", "in-doubt", "--at", coordinator, "--json"]);
  expect(JSON.parse(stdout).transactions).toContainEqual(entry);
  const metrics = await (await fetch(`http://${scraped}/metrics`)).text();
  expect(metrics).toMatch(RegExp(`^nemcon_waiting_transactions\\{.*"${state}".*\\} 1$`, "m"));
  // The alert NemconTransactionWaits reads this one.
  expect(metrics).toMatch(RegExp(`^nemcon_longest_wait_seconds\\{.*"${state}".*\\} [0.]*[1-9]`, "m"));
}

/** What one node tells the console of a transaction. */
export function seenAt(address: string, transaction: string): Promise<unknown> {
  const { path, requestSerialize, responseDeserialize } = services.console.FindTransactions;
  const client = new Client(address, credentials.createInsecure(), channelOptions);
  return new Promise((resolve, reject) =>
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, { transaction }, (error, answer) =>
      error ? reject(error) : resolve(answer?.transactions[0]),
    ),
  ).finally(() => client.close());
}

/** A script for a page, which lists what does not fit into the window. */
const MISFITS = `[
  ...(document.documentElement.scrollWidth > innerWidth ? ["the page scrolls sideways"] : []),
  ...[...document.querySelectorAll(".scroll")].flatMap((frame) => {
    frame.scrollLeft = frame.scrollWidth;
    const right = (element) => element.getBoundingClientRect().right;
    const isCut = [...frame.children].some((child) => right(child) > Math.min(right(frame), innerWidth) + 1);
    frame.scrollLeft = 0;
    return isCut ? ["a scroll stops short: " + frame.textContent.slice(0, 40)] : [];
  }),
  ...[...document.querySelectorAll("button:not(.server)")].flatMap((button) => {
    const text = document.createRange();
    text.selectNodeContents(button);
    const lines = new Set([...text.getClientRects()].map(({ top }) => Math.round(top)));
    return lines.size > 1 ? ["a button wraps: " + button.textContent] : [];
  }),
]`;

/**
 * Holds a page to the windows of a phone, a tablet and a small laptop.
 *
 * @param name with SCREENSHOTS=FOLDER, of its pictures there
 */
export async function expectFit(page: Page, name: string): Promise<void> {
  const folder = process.env["SCREENSHOTS"];
  for (const width of [375, 768, 900, 1024, 1100]) {
    await page.setViewportSize({ width, height: 760 });
    if (folder !== undefined) await page.screenshot({ path: join(folder, `${name}-${width}.png`), fullPage: true });
    expect.soft(await page.evaluate(MISFITS), `${name}, ${width} px`).toEqual([]);
  }
}

const axe = readFileSync(new URL(import.meta.resolve("axe-core/axe.min.js")), "utf8");

/**
 * Holds the view to axe-core's rules and to the window's width: light and dark, wide and on a phone.
 *
 * @param name with SCREENSHOTS=FOLDER, of its pictures there
 */
export async function lookAt(page: Page, name: string): Promise<void> {
  const folder = process.env["SCREENSHOTS"];
  await expectFit(page, name);
  await page.evaluate(axe);
  for (const [look, colorScheme, width] of [
    ["phone", "dark", 360],
    ["dark", "dark", 1100],
    ["light", "light", 1100],
  ] as const) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 760 });
    if (folder !== undefined) await page.screenshot({ path: join(folder, `${name}-${look}.png`), fullPage: true });
    expect(await page.evaluate("document.documentElement.scrollWidth"), `${name}, ${look}`).toBeLessThanOrEqual(width);
    if (look !== "dark") expect(await page.evaluate("axe.run().then(({ violations }) => violations)")).toEqual([]);
  }
}
