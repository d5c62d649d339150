/** The console of a coordinator: its JSON, and its page in a browser. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Client, credentials } from "@grpc/grpc-js";
import type { Page } from "playwright-core";
import { expect } from "vitest";
import { channelOptions, services } from "../../runtime/grpc/index.ts";
import type { ClusterOverview, ListView, TransactionView } from "../../service/http/index.ts";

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

const axe = readFileSync(new URL(import.meta.resolve("axe-core/axe.min.js")), "utf8");

/**
 * Holds the view to axe-core's rules and to the window's width: light and dark, wide and on a phone.
 *
 * @param name with SCREENSHOTS=FOLDER, of its pictures there
 */
export async function lookAt(page: Page, name: string): Promise<void> {
  const folder = process.env["SCREENSHOTS"];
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
