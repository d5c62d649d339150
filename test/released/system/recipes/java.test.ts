/** Users' copies of the recipe for Spring keep working with every later server, and never run beside the starter. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startPuppet } from "../../../contract/puppet.ts";
import { stockOn } from "../../../integration/databases/stock.ts";
import { isMissing, startServer } from "../../../support/database-servers.ts";
import { javaOrms, javaStarter, type CommandLine } from "../../../support/orms.ts";

const FILES = ["NemconFilter.java", "NemconCalls.java", "Tickets.java"];

describe.skipIf(isMissing("postgres"))("the last copied recipe for Spring", () => {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-copied-"));
  let java: CommandLine;

  beforeAll(async () => {
    for (const file of FILES) {
      const recipe = readFileSync(new URL(`../../recipes/${file}`, import.meta.url), "utf8");
      writeFileSync(join(folder, file), `package stock;\n${recipe}`);
    }
    const application = fileURLToPath(new URL("../../../orm/services/Boot.java", import.meta.url));
    java = await javaOrms(folder, ["-d", ".", application, ...FILES], false);
  }, 900_000);
  afterAll(() => rmSync(folder, { recursive: true }));

  test("commits and aborts", async () => {
    const server = await startServer("postgres");
    onTestFinished(() => server.close());
    const { url, order, sold } = await stockOn(server);
    const application = await startPuppet([...java, "stock.Boot", url], folder);
    onTestFinished(async () => void (await application.close()));
    const post = async (ticket: string) =>
      (await fetch(`${application.origin}/plain`, { method: "POST", headers: { "Nemcon-Ticket": ticket } })).text();
    expect([...(await order(post)), await sold()]).toEqual(["[a, b]", "committed", ["a", "b"]]);
    expect([...(await order(post, "abort")), await sold()]).toEqual(["[a, b]", "aborted", []]);
  });

  test("keeps an application with the starter from starting", async () => {
    const path = `${java.at(-1)}${delimiter}${await javaStarter()}`;
    const command: CommandLine = [...java, "-cp", path, "stock.Boot", "postgres://ann@127.0.0.1:1/none"];
    await expect(startPuppet(command, folder)).rejects.toThrow(/stock\.NemconFilter is a copy .* Delete/);
  });
});
