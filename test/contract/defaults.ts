/** What a package tells the sender of a ticket, and what it refuses with no option set. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { startPuppet, type Puppet } from "./puppet.ts";
import { sharedCoordinator, sharedServer } from "../support/enlist/servers.ts";
import type { CommandLine } from "../support/orms.ts";
import { shared } from "../support/shared.ts";
import { isMissing } from "../support/database-servers.ts";
import { eventually } from "../support/processes/processes.ts";

const WRITE = "INSERT INTO orders VALUES (1)";
export const [CLOSED, PARTLY_OPEN] = [{ NEMCON_PLAIN: undefined }, { NEMCON_PLAIN: "/health,/orders" }];
const FAILED = { data: null, errors: [{ message: "Sold out." }] };

/** @returns the stack's application with no option set, and one that accepts its one snapshot and is `PARTLY_OPEN` */
type StartBoth = (database: string, sidecar: string, folder: string) => Promise<[Puppet, Puppet]>;

/** For a program of test/support/stacks/, which takes its settings from variables. */
export function bothOf(build: (folder: string) => Promise<CommandLine>): StartBoth {
  return async (database, sidecar, folder) => {
    const program = await build(folder);
    const [first, second] = await freePorts(2);
    const start = (port: unknown, env = {}) =>
      startPuppet([...program, database, String(port)], folder, { NEMCON_URL: sidecar, ...env });
    return Promise.all([start(first, CLOSED), start(second, { NEMCON_ONESNAPSHOT: "true", ...PARTLY_OPEN })]);
  };
}

export function describeDefaults(stack: "rails" | "laravel" | "spring" | "go", startBoth: StartBoth): void {
  describe.skipIf(isMissing("postgres"))(`${stack} with no option set`, () => {
    const [server, coordinator] = [sharedServer("postgres"), sharedCoordinator()];

    const participant = `defaults${stack}`;
    const site = shared(participant, async () => {
      const level = `ALTER DATABASE ${participant} SET default_transaction_isolation = 'repeatable read'`;
      await server().create(participant, "CREATE TABLE orders (n int)", "CREATE TABLE items (n int)", level);
      const [database, folder] = [server().urlOf(participant), mkdtempSync(join(tmpdir(), "nemcon-defaults-"))];
      const served = await coordinator().serve(participant, { database });
      const [plain, accepting] = await startBoth(database, served.url, folder);
      const close = async () => {
        await Promise.all([plain.close(), accepting.close(), served.close()]);
        rmSync(folder, { recursive: true });
      };
      return { ...served, plain, accepting, close };
    });

    /** @returns the response's status, and nemcon's headers */
    async function joined(steps: readonly string[], more = {}, application = site().plain) {
      const tx = await site().client.begin({ timeoutMs: 200_000 });
      const response = await tx.on(participant).invite((ticket) => {
        const headers = { "Content-Type": "application/json", "Nemcon-Ticket": ticket, ...more };
        return fetch(`${application.origin}/orders`, {
          method: "POST",
          headers,
          body: JSON.stringify({ steps }),
          redirect: "manual",
        });
      });
      await response.arrayBuffer();
      await tx.abort();
      await eventually("the abort is applied", async () => site().isIdle());
      const header = (name: string) => response.headers.get(`nemcon-${name}`);
      return {
        status: response.status,
        failure: header("failure"),
        rollback: header("rollback"),
      };
    }

    test("a probe is answered before routing, CSRF protection or a login refuses it", async () => {
      for (const path of ["/orders/shop", "/private", "/no/such/route"]) {
        const response = await fetch(site().plain.origin + path, {
          method: "HEAD",
          headers: { "Nemcon-Ticket": "probe" },
        });
        expect(response.headers.get("nemcon-failure"), path).toMatch(/^TICKET_REFUSED/);
      }
    });

    test("a write that says nothing of a transaction is refused, unless its route is open", async () => {
      const post = async ({ origin }: Puppet, path: string, more = {}) => {
        const headers = { "Content-Type": "application/json", ...more };
        const response = await fetch(origin + path, {
          method: "POST",
          headers,
          body: JSON.stringify({ steps: [WRITE] }),
        });
        return `${response.status} ${await response.text()}`;
      };
      const { plain, accepting } = site();
      expect(await post(plain, "/orders")).toMatch(/^403 .*Nemcon-Context: none.*NEMCON_PLAIN/);
      expect(await post(accepting, "/private")).toMatch(/^403 .*NEMCON_PLAIN/);
      expect(await post(plain, "/orders", { "Nemcon-Context": "none" })).toMatch(/^200/);
      expect(await post(accepting, "/orders")).toMatch(/^200/);
      const read = await fetch(`${plain.origin}/no/such/route`);
      expect(read.headers.get("nemcon-failure")).toBeNull();
    });

    test("a request whose status would be in its body is refused before its handler", async () => {
      for (const type of ["application/grpc-web+proto", "application/connect+json"])
        expect((await joined([WRITE], { "Content-Type": type })).failure).toContain("a failure would commit");
    });

    test("a GraphQL result with errors is reported as a failure", async () => {
      const rollbackAfter = async (body: unknown) => (await joined([WRITE, `ANSWER ${JSON.stringify(body)}`])).rollback;
      for (const body of [FAILED, [{ data: 1 }, FAILED]]) expect(await rollbackAfter(body)).toBe("after-call");
      for (const body of [{ data: FAILED }, { errors: [] }, { errors: ["message"] }, "errors"])
        expect(await rollbackAfter(body)).toBeNull();
    });

    test("at repeatable read, no read follows an earlier transaction's INSERT, unless one snapshot is accepted", async () => {
      const [read, own] = ["SELECT count(*) FROM items", "SELECT count(*) FROM orders"];
      for (const steps of [
        [WRITE, read],
        [WRITE, "BEGIN", read, "ROLLBACK"],
      ]) {
        expect((await joined(steps)).failure).toMatch(/an INSERT that may serve as a lock.*one.?snapshot/i);
        expect((await joined(steps, {}, site().accepting)).status).toBe(200);
      }
      expect((await joined([read, WRITE, own])).status).toBe(200);
      expect((await joined(["BEGIN", WRITE, read, "ROLLBACK"])).status).toBe(200);
    });
  });
}
