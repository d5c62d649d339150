/** A sidecar's outbox and subscriptions as the manual shows them, its signals, and a restore. */

import { cpSync } from "node:fs";
import { expect, test } from "vitest";
import { outboxDefinition } from "../../../support/outbox.ts";
import { examplesOf } from "../../../support/manual/page.ts";
import { Terminal } from "../../../support/manual/terminal.ts";
import * as manual from "../../../support/manual/sections.ts";

const DEV = "nemcon dev --acceptors 0 --coordinators 1";

/** Logs each request and signal. Its port opens late, and it ends a second after SIGTERM. */
const LISTENER = `// listener.cjs
const say = (text) => require("node:fs").appendFileSync("heard", text + "\\n");
const server = require("node:http").createServer(async (request, response) => {
  say(JSON.stringify((await require("node:stream/consumers").json(request)).data));
  response.end();
});
setTimeout(() => server.listen(process.argv[2].split(":")[1], "127.0.0.1"), 500);
process.on("SIGUSR1", () => say("reload")).on("SIGTERM", () => {
  const insert = "INSERT INTO outbox (topic, body) VALUES ('t', '3')";
  require("node:child_process").execFileSync("sqlite3", ["-cmd", ".timeout 60000", "app.db", insert]);
  say("stop");
  setTimeout(process.exit, 1500);
});`;

async function withCluster(): Promise<Terminal> {
  const terminal = new Terminal();
  await terminal.dev(DEV);
  await terminal.run("export NEMCON_COORDINATORS=127.0.0.1:7410");
  return terminal;
}

test("the example in Go sends and consumes, as the manual runs it", async () => {
  const terminal = await withCluster();
  cpSync(new URL("../../../../examples/outbox", import.meta.url), terminal.directory, { recursive: true });
  // frameworks.test.ts and the integration test of outboxes run the section's other examples.
  const [commands = ""] = examplesOf(manual.messagesByTables);
  await terminal.run(commands);
  await terminal.until("sqlite3 warehouse.db 'SELECT * FROM parcels'", "1|lamp");
  await terminal.run("command curl --silent --request DELETE http://127.0.0.1:7481/orders/1");
  await terminal.until("sqlite3 warehouse.db 'SELECT count(*) FROM parcels'", "0");
  const stranger = "command curl --silent --write-out '%{http_code}' --data '{}' http://127.0.0.1:7482/events";
  expect(await terminal.run(stranger)).toBe("403");
});

test("a subscription outlasts a reload and ends before the application, and a restore parks the outbox", async () => {
  const terminal = await withCluster();
  const sql = (text: string) => terminal.run(`sqlite3 -cmd '.timeout 60000' app.db "${text}"`);
  const send = (body: number) => sql(`INSERT INTO outbox (topic, body) VALUES ('t', '${body}')`);
  const heard = (words: string) => terminal.until("echo $(cat heard)", words);
  const start = `nemcon sidecar --database app.db --outbox outbox --subscribe app/t=http://127.0.0.1:7483/ \\
    --subscribe app/mistyped=http://127.0.0.1:7483/ -- node listener.cjs 127.0.0.1:7483 2>>log & sidecar=$!`;
  await terminal.save(LISTENER);
  await sql("CREATE TABLE other (id)");
  for (const database of ["--database app.db", "app=app.db"])
    expect(await terminal.run(`nemcon doctor ${database} --outbox outbox || true`)).toMatch(
      /no such table.*AUTOINCREMENT/,
    );
  await sql(outboxDefinition("sqlite"));
  await send(1);
  await terminal.run(`touch heard; ${start}`);
  await heard("1");
  await terminal.until(
    "grep -o 'app has had no message of mistyped yet' log",
    "app has had no message of mistyped yet",
  );
  await terminal.run("kill -USR1 $sidecar");
  await heard("1 reload");
  await send(2);
  await heard("1 reload 2");
  expect(await terminal.run("kill $sidecar; wait $sidecar; echo $(cat heard)")).toBe("1 reload 2 stop\n");
  expect(await terminal.run("cat log")).not.toContain("gave no answer");

  await send(4);
  const restored = await terminal.run("nemcon operator restore app.db --reason test --yes");
  expect(restored).toContain("the next start parks those");
  await terminal.run(`: > heard; ${start}`);
  await terminal.until("sqlite3 app.db 'SELECT min(id), count(*) FILTER (WHERE id > 0) FROM outbox'", "-4|0");
  expect(await terminal.run("nemcon doctor --database app.db --outbox outbox")).toMatch(
    /warning.*outbox.* parked rows?,/,
  );
  await send(5);
  await heard("5");
  await sql("DELETE FROM outbox WHERE id = -3; UPDATE outbox SET id = -id WHERE id < 0");
  await heard("5 4");
  expect(await terminal.run("grep -c 'are parked under negative ids' log")).toBe("1\n");
});

test("a subscription names a topic without messages once its participant has joined", async () => {
  const terminal = await withCluster();
  await terminal.run("nemcon sidecar --database app.db --subscribe late/t=http://127.0.0.1:7483/ -- sleep 600 2>log &");
  await terminal.until("grep -c 'serves its application' log", "1");
  expect(await terminal.run("cat log")).not.toContain("has had no message");
  await terminal.run("nemcon sidecar --database late.db -- sleep 600 2>late.log &");
  await terminal.until("grep -c 'late has had no message of t yet' log", "1");
});
