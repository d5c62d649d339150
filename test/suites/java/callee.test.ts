/** The starter for Spring Boot as a callee. */

import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { stockOn } from "../../support/enlist/stock.ts";
import { javaOrms } from "../../support/orms.ts";
import { ownFolder, startService } from "../../support/programs.ts";

/** For a port and a path: what sends a request, and returns its status with its failure or its body. */
const postTo = (port: string) => (path: string) => async (ticket?: string) => {
  const headers = ticket === undefined ? { "Nemcon-Context": "none" } : { "Nemcon-Ticket": ticket };
  const response = await fetch(`http://127.0.0.1:${port}/${path}`, { method: "POST", headers });
  return `${response.status} ${response.headers.get("Nemcon-Failure") ?? (await response.text())}`;
};

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  let server: DatabaseServer;
  beforeAll(async () => void (server = await startServer("postgres")));
  afterAll(() => server.close());

  test("behind the filter, a Spring Boot request keeps its meaning or aborts with the cause", async () => {
    const folder = ownFolder();
    const java = await javaOrms(folder, [join(import.meta.dirname, "Boot.java")]);
    const { url, order, sold } = await stockOn(server);
    const port = await startService(folder, [...java, "stock.Boot", url])("", "", "");
    const post = postTo(port);
    for (const path of ["plain", "duplicate", "rollback", "404"]) {
      const plain = await post(path)();
      expect.soft(await sold(), path).toEqual(["a", "b"]);
      expect.soft([...(await order(post(path))), await sold()], path).toEqual([plain, "committed", ["a", "b"]]);
      expect.soft([...(await order(post(path), "abort")), await sold()], path).toEqual([plain, "aborted", []]);
    }
    const causes = {
      503: "503",
      throw: "500 OPERATION_FAILED",
      async: "500 OPERATION_FAILED",
      conflict: "500 CONFLICT",
      setting: "SET LOCAL",
      new: "REQUIRES_NEW",
      serializable: "isolation level",
    };
    for (const [path, cause] of Object.entries(causes))
      expect
        .soft([...(await order(post(path))), await sold()], path)
        .toEqual([expect.stringContaining(cause), "aborted", []]);
    expect([await post("plain")("made up"), await sold()]).toEqual([expect.stringContaining("400 TICKET_REFUSED"), []]);
    expect([await post("idle")("made up"), await order(post("idle"))], "no handler runs for a made-up ticket").toEqual([
      expect.stringContaining("400 TICKET_REFUSED"),
      ["200 idle 1", "committed"],
    ]);
    expect([...(await order(post("lock"))), await sold()], "a lock timeout ends with its local transaction").toEqual([
      "200 1234ms true",
      "committed",
      ["a"],
    ]);
  });

  test.for(["eager", "lazy"])(
    "Spring joins where a plain request would write, with routing that is %s and pools without auto-commit",
    async (kind) => {
      const folder = ownFolder();
      const java = await javaOrms(folder, [join(import.meta.dirname, "Tenants.java")]);
      const { cluster, url, order, sold } = await stockOn(server);
      const other = `tenant_${kind}`;
      await server.create(other, "CREATE TABLE sale (id text)");
      const setting = kind === "eager" ? `--nemcon.url=http://${cluster.coordinator.address}` : "--nemcon.guard=true";
      const command = [...java, "tenants.Tenants", url, server.urlOf(other), kind, setting] as const;
      const post = postTo(await startService(folder, command)("", "", ""));
      const joined = async (path: string) => [...(await order(post(path))), await sold()];
      const refused = (cause: string) => [expect.stringContaining(cause), "aborted", []];
      for (const path of ["sell?tenant=own", "rollback", "uncommitted"]) {
        expect.soft([await post(path)(), await sold()], `plain ${path}`).toEqual(["200 [a]", ["a"]]);
        expect.soft(await joined(path), path).toEqual(["200 [a]", "committed", ["a"]]);
      }
      expect.soft(await joined("idle")).toEqual(["200 idle", "committed", []]);
      expect.soft(await joined("sell?tenant=other")).toEqual(refused("a database that no participant serves"));
      expect.soft(await joined("switch")).toEqual(refused("a second target"));
      expect.soft(await joined("user")).toEqual(refused("a user of its own"));
      if (kind === "lazy") expect.soft(await joined("late")).toEqual(refused("a database that no participant serves"));
      if (kind === "lazy") expect.soft(await joined("follow")).toEqual(refused("Set NEMCON_URL or nemcon.url"));
      else
        for (const tenant of ["own", "north"]) {
          expect.soft(await joined(`follow?tenant=${tenant}`)).toEqual(["200 [a]", "committed", ["a"]]);
          await expect
            .poll(() => post("followed")(), { message: "a listener never changes its tenant" })
            .toBe(`200 as ${tenant}`);
        }
      for (const path of ["sell", "idle"]) expect.soft(await post(path)("made up")).toContain("400 TICKET_REFUSED");
      expect(await server.sql(other, "TABLE sale")).toEqual([]);
    },
  );
});
