/** What a caller makes of a callee that loses a conflict, says why it has failed, or is too slow. */

import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Transaction } from "../../../node/client/index.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { probed, serveHttp } from "../../support/http-server.ts";
import { callee } from "../../support/enlist/callee.ts";
import { ExternalCluster } from "../../support/databases/cluster.ts";

const never = () => new Promise<never>(() => undefined);
/** Enough for a ticket on a loaded machine. */
const SHORT = { timeoutMs: 2_000 };

describe.skipIf(isMissing("postgres"))("a callee", () => {
  let server: DatabaseServer;
  beforeAll(async () => void (server = await startServer("postgres")));
  afterAll(() => server.close());

  async function twoBanks() {
    const cluster = await ExternalCluster.start();
    const [bank] = [await cluster.bank(server, "a"), await cluster.bank(server, "b")];
    return { client: cluster.client, bank, service: await callee(bank.url) };
  }

  test("with a serialization failure is called again, also behind a service that hides the error", async () => {
    const { client, bank, service } = await twoBanks();
    let runs = 0;
    const losesOnce = async (ticket: string): Promise<void> => {
      const last = await service.join(ticket, "BEGIN ISOLATION LEVEL REPEATABLE READ");
      if ((runs += 1) % 2 === 1) await bank.sql("UPDATE account SET balance = balance + 10 WHERE id = 1");
      await service.add(1).catch(async (cause: unknown) => {
        await service.db.query("ROLLBACK");
        throw new Error("wrapped", { cause });
      });
      await service.db.query(`${last}; COMMIT`);
    };
    const hides = () => Promise.reject(new Error("500"));
    const ways: ((tx: Transaction) => Promise<unknown>)[] = [
      (tx) => tx.on("a").invite(losesOnce),
      (tx) => tx.on("a").invite((ticket) => client.join(ticket, () => losesOnce(ticket)).catch(hides)),
      (tx) => tx.on("b").invite((ticket) => client.join(ticket, (own) => own.on("a").invite(losesOnce)).catch(hides)),
    ];
    for (const way of ways) expect(await client.transact(way)).toMatchObject({ kind: "committed" });
    expect([runs, await bank.balances()]).toEqual([6, [133, 100]]);
  });

  test("says in a header why it has failed, and only CONFLICT is retried", async () => {
    const { client } = await twoBanks();
    const said = ["CONFLICT a deadlock", "CONFLICT", "INVALID_REQUEST no CONFLICT here"];
    const url = await serveHttp(
      probed((_, response) => response.writeHead(500, { "Nemcon-Failure": said.shift() }).end()),
    );
    expect(await client.transact((tx) => tx.on("a").fetch(url))).toMatchObject({
      reason: "NOT_JOINED",
      detail: expect.stringContaining("answered 500: INVALID_REQUEST no CONFLICT here"),
    });
  });

  test("that is too slow aborts the transaction at its deadline, and is named", async () => {
    const { client, service } = await twoBanks();
    const closed: Promise<unknown>[] = [];
    const url = await serveHttp(
      probed((request, response) => {
        closed.push(once(response, "close"));
        if (request.url === "/body") response.write("half");
      }),
    );
    const unfinished = Promise.withResolvers<ServerResponse>();
    const joins = await serveHttp(
      probed((request, response) => {
        unfinished.resolve(response);
        void service
          .adds(1)(String(request.headers["nemcon-ticket"]))
          .then(() => response.write("read "));
      }),
    );
    const committed = await client.transact((tx) => tx.on("a").fetch(joins), SHORT);
    const stop = new AbortController();
    const ended = await Promise.all(
      [
        client.transact((tx) => tx.on("a").invite(never), SHORT),
        client.transact((tx) => tx.on("a").fetch(url), SHORT),
        client.transact((tx) => tx.on("b").invite(() => tx.on("a").invite(never)), SHORT),
        client.transact((tx) => tx.on("a").invite(never, SHORT)),
        client.transact(async (tx) => (await tx.on("a").fetch(`${url}/body`)).text(), SHORT),
        client.transact(() => sleep(SHORT.timeoutMs + 10), SHORT),
        client.transact((tx) => tx.on("a").invite(() => (stop.abort("stop"), never())), { signal: stop.signal }),
      ].map((outcome) => outcome.catch((thrown: unknown) => thrown)),
    );
    const late = { reason: "TIMEOUT", participant: "a", detail: expect.stringContaining("no answer in time") };
    expect(ended).toMatchObject([
      late,
      late,
      late,
      { ...late, reason: "NOT_JOINED" },
      { reason: "DEADLINE_EXCEEDED", message: expect.stringContaining("The service of a") },
      { kind: "aborted", reason: "TIMEOUT" },
      "stop",
    ]);
    await Promise.all(closed);
    (await unfinished.promise).end("after the deadline");
    expect(committed.kind === "committed" && (await committed.value.text())).toBe("read after the deadline");
  });
});
