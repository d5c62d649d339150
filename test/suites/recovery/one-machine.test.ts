/** Provokes the errors of a start over SQLite files, runs what each advises, and commits again. */

import { hash } from "node:crypto";
import { copyFileSync, cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { connect, type Client, type Operation } from "../../../node/client/index.ts";
import { embed } from "../../../node/embedded/index.ts";
import type { RestoredReport } from "../../../cli/recovery/index.ts";
import { describeJournal, readCopy } from "../../../runtime/journal/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { freshDirectory, nemcon } from "../../cli/nemcon.ts";
import { shortLog } from "../../support/command.ts";
import { condaPrograms } from "../../support/conda.ts";
import { inCi } from "../../support/counts.ts";
import { launch, type Running } from "../../support/launch.ts";
import { examplesOf, pageOf } from "../../support/manual/page.ts";
import { Terminal } from "../../support/manual/terminal.ts";
import { eventually } from "../../support/processes/processes.ts";
import * as manual from "../../support/manual/sections.ts";

const NAMES = ["orders", "stock"];
const TABLE = "CREATE TABLE item (id INTEGER PRIMARY KEY)";
const AGREED = ["--reason", "a test", "--yes"];

async function machine() {
  const folder = freshDirectory();
  const fileOf = (name: string): string => join(folder, `${name}.db`);
  const create = (name: string): void => void new Database(fileOf(name)).exec(TABLE).close();
  for (const name of NAMES) create(name);
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const data = join(folder, "data");
  const serve = ["serve", ...NAMES.map((name) => `${name}=${fileOf(name)}`), "--directory", data, "--listen", address];
  const start = (words: readonly string[]): Running => {
    const running = launch(words, { cwd: folder, env: { ...process.env, ...shortLog } });
    onTestFinished(async () => void (running.child.kill("SIGKILL"), await running.finished));
    return running;
  };
  const stop = async ({ child, finished }: Running): Promise<void> => void (child.kill("SIGTERM"), await finished);
  const withClient = async (use: (client: Client) => Promise<unknown>): Promise<void> => {
    const client = connect(address, { defaultTimeoutMs: 600_000 });
    await use(client).finally(() => client.close());
  };
  let keys = 0;
  const commit = async (client: Client, more: readonly Operation[] = []): Promise<string> => {
    const operations = [{ sql: "INSERT INTO item DEFAULT VALUES" }, ...more];
    const request = { branches: NAMES.map((participant) => ({ participant, operations })), key: `k${(keys += 1)}` };
    let transaction = "";
    await eventually("a transaction commits", async () => {
      const outcome = await client.submit({ ...request, answerWhen: "applied", timeoutMs: 5_000 }).catch(() => null);
      transaction = outcome?.kind === "committed" ? outcome.transaction : "";
      return transaction !== "";
    });
    return transaction;
  };
  return {
    folder,
    data,
    address,
    serve,
    fileOf,
    create,
    start,
    stop,
    commit,
    withClient,
    during: async (words: readonly string[], use: (client: Client) => Promise<unknown> = commit): Promise<void> => {
      const running = start(words);
      const ended = running.finished.then(({ stderr }) => Promise.reject(new Error(stderr)));
      await Promise.race([withClient(use), ended]);
      await stop(running);
    },
    backUp: async (name: string): Promise<void> => {
      expect(await nemcon(["operator", "backup", fileOf(name), `${fileOf(name)}.copy`])).toMatchObject({ code: 0 });
    },
    putBack: (name: string): void => {
      for (const ending of ["-wal", "-shm"]) rmSync(fileOf(name) + ending, { force: true });
      copyFileSync(`${fileOf(name)}.copy`, fileOf(name));
    },
    read: (name: string, query = "SELECT count(*) FROM item"): unknown[] => {
      const database = new Database(fileOf(name));
      const values = database.prepare(query).pluck().all();
      database.close();
      return values;
    },
  };
}

/** The words of the last command in an error. */
function adviceIn(text: string): string[] {
  const [, command = ""] = [...text.matchAll(/: nemcon ((?:operator restore|serve) [^"\n]*)/g)].at(-1) ?? [];
  expect(command, text).not.toBe("");
  return command.split(" ").map((word) => word.replaceAll("'", ""));
}

function idsOf(report: RestoredReport | undefined): string[] | undefined {
  return report?.missing.map(({ transaction }) => transaction);
}

async function expectToRun(words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await nemcon(words);
  expect(code, stderr).toBe(0);
  return stdout;
}

/** A reader of a database in WAL mode may leave an index and an empty log. */
function digestsIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true }).flatMap((entry) => {
    const path = join(entry.parentPath, entry.name);
    if (!entry.isFile()) return path;
    const content = readFileSync(path);
    return path.endsWith("-shm") || content.length === 0 ? [] : `${path} ${hash("sha1", content)}`;
  });
}

describe("under serve", () => {
  test("a second restore lists a transaction that the first one has committed in another file", async () => {
    const { serve, data, fileOf, during, commit, backUp, putBack, read } = await machine();
    let torn = "";
    await during(serve, async (client) => {
      await commit(client);
      await backUp("orders");
      const writer = new Database(fileOf("orders")).exec("BEGIN IMMEDIATE");
      const operations = [{ sql: "INSERT INTO item DEFAULT VALUES" }];
      const branches = NAMES.map((participant) => ({ participant, operations }));
      const outcome = client.submit({ branches, answerWhen: "applied" });
      await eventually("stock has voted", async () => readCopy(fileOf("stock")).prepared.length > 0);
      await backUp("stock");
      writer.close();
      expect(await outcome).toMatchObject({ kind: "committed" });
      torn = (await outcome).transaction ?? "";
    });
    putBack("stock");
    await expectToRun([...serve, "--restore", ...AGREED]);
    await during(serve);

    putBack("orders");
    rmSync(data, { recursive: true });
    const { restores } = JSON.parse(await expectToRun([...serve, "--restore", "--json", ...AGREED]));
    expect(read("stock")).not.toEqual(read("orders"));
    expect(idsOf(restores.find(({ service }: RestoredReport) => service === "orders"))).toContain(torn);
  });

  test("the manual's backup finds the coordinator, and a dry run lists what is lost without changing a file", async () => {
    const { folder, serve, data, during, start, commit, backUp, putBack } = await machine();
    let lost = "";
    await during(serve, async (client) => {
      await commit(client);
      await backUp("stock");
      lost = await commit(client);
    });
    const [backup = ""] =
      /operator backup \S*coordinator.*/.exec(examplesOf("docs/operate/recovery.md").join("\n")) ?? [];
    expect(await start(backup.split(" ")).finished).toMatchObject({ code: 0 });
    putBack("stock");
    const preview = async (): Promise<RestoredReport[]> => {
      const before = digestsIn(folder);
      const { restores } = JSON.parse(await expectToRun([...serve, "--restore", "--dry-run", "--json"]));
      expect(digestsIn(folder)).toEqual(before);
      return restores;
    };
    expect(await preview()).toMatchObject([{ service: "stock", missing: [{ transaction: lost }] }]);
    rmSync(data, { recursive: true });
    const previewed = await preview();
    expect(idsOf(previewed[1])).toEqual([lost]);
    const { restores } = JSON.parse(await expectToRun([...serve, "--restore", ...AGREED, "--json"]));
    expect(restores.map(idsOf)).toEqual(previewed.map(idsOf));
  });

  test("an older backup, a lost folder, and a copy with its witness are each restored alone", async () => {
    const { serve, data, during, start, commit, backUp, putBack, fileOf, read } = await machine();
    const restore = async (): Promise<unknown> => {
      expect((await start(serve).finished).stderr).toContain("run the same nemcon serve once with --restore");
      return JSON.parse(await expectToRun([...serve, "--restore", ...AGREED, "--json"])).restores;
    };
    let lost = "";
    await during(serve, async (client) => {
      await commit(client);
      await backUp("stock");
      lost = await commit(client);
    });
    putBack("stock");
    expect(await restore()).toMatchObject([{ service: "stock", missing: [{ transaction: lost }] }]);
    await during(serve);

    rmSync(data, { recursive: true });
    expect(await restore()).toMatchObject([{ service: "coordinator" }]);
    const sideFiles = ["", "-witness"].map((ending) => fileOf("orders") + ending);
    for (const file of sideFiles) copyFileSync(file, `${file}.old`);
    await during(serve, async (client) => {
      expect(await client.transaction(lost)).toMatchObject({ state: "committed" });
      lost = await commit(client);
    });

    for (const file of sideFiles) copyFileSync(`${file}.old`, file);
    expect(await restore()).toMatchObject([{ service: "orders", missing: [{ transaction: lost }] }]);
    await during(serve);
    expect(NAMES.map((name) => read(name))).toEqual([[4], [4]]);
  });

  test("on a new machine, a branch that one copy holds prepared commits as the other copy has", async () => {
    const { serve, data, during, commit, fileOf, read, folder, backUp, putBack } = await machine();
    let lost = "";
    await during(serve, async (client) => {
      await commit(client);
      const transaction = await client.begin();
      for (const name of NAMES) await transaction.on(name).sql("INSERT INTO item DEFAULT VALUES");
      // While its file is locked, orders can't vote, and the branch of stock stays prepared.
      const writer = new Database(fileOf("orders"), { timeout: 600_000 }).exec("BEGIN IMMEDIATE");
      const outcome = transaction.commit();
      await eventually("stock has voted", async () => describeJournal(fileOf("stock")).openTransactions.length > 0);
      await backUp("stock");
      writer.close();
      expect(await outcome).toMatchObject({ kind: "committed" });
      lost = await commit(client);
    });
    putBack("stock");
    for (const name of readdirSync(folder)) if (name.includes(".db-")) rmSync(join(folder, name));
    rmSync(data, { recursive: true });

    expect(JSON.parse(await expectToRun([...serve, "--restore", ...AGREED, "--json"])).restores).toMatchObject([
      { service: "coordinator" },
      { service: "orders", missing: [] },
      { service: "stock", missing: [{ transaction: lost }], prepared: [{ decision: "commit" }] },
    ]);
    await during(serve);
    expect(NAMES.map((name) => read(name))).toEqual([[4], [3]]);
  });

  test("a machine that was restored before lists its lost commits, and commits its prepared branches", async () => {
    const { serve, data, during, commit, fileOf, read, folder, backUp, putBack } = await machine();
    const restore = async (): Promise<RestoredReport[]> =>
      JSON.parse(await expectToRun([...serve, "--restore", ...AGREED, "--json"])).restores;
    const loseAndRestore = (): Promise<RestoredReport[]> => {
      putBack("stock");
      for (const name of readdirSync(folder)) if (name.includes(".db-")) rmSync(join(folder, name));
      rmSync(data, { recursive: true });
      return restore();
    };
    /** The coordinator closes the ids of its predecessors only when it waits for no participant. */
    const areEarlierIdsClosed = async (): Promise<boolean> =>
      describeJournal(join(data, "coordinator", "journal.db"))
        .rows.flatMap(({ entries }) => entries)
        .some((entry) => entry.kind === "watermark" && entry.coordinator === "coordinator");
    const first = `${fileOf("stock")}.first`;
    const lost: string[] = [];
    await during(serve, async (client) => {
      await commit(client);
      await backUp("stock");
      lost.push(await commit(client));
    });
    await loseAndRestore();
    renameSync(`${fileOf("stock")}.copy`, first);

    await during(serve, async (client) => {
      lost.push(await commit(client));
      const transaction = await client.begin();
      for (const name of NAMES) await transaction.on(name).sql("INSERT INTO item DEFAULT VALUES");
      const writer = new Database(fileOf("orders"), { timeout: 600_000 }).exec("BEGIN IMMEDIATE");
      const outcome = transaction.commit();
      await eventually("stock has voted", async () => describeJournal(fileOf("stock")).openTransactions.length > 0);
      await backUp("stock");
      writer.close();
      expect(await outcome).toMatchObject({ kind: "committed" });
      lost.push(transaction.id, await commit(client));
    });
    const [, , second] = await loseAndRestore();
    expect(second?.prepared).toEqual([{ transaction: lost[2], decision: "commit" }]);
    expect(second?.missing[0]).toMatchObject({ transaction: lost[3], participants: NAMES });
    expect(second?.gaps.join()).not.toContain("was not asked");
    expect(NAMES.map((name) => read(name))).toEqual([[5], [3]]);

    // The branch that a restore has committed is not lost, although no coordinator has closed its id yet.
    const [, , repeated] = await restore();
    expect(idsOf(repeated)).toContain(lost[3]);
    expect(idsOf(repeated)).not.toContain(lost[2]);

    await during(serve, async (client) => {
      lost.push(await commit(client));
      await eventually("the coordinator waits for no replaced node", areEarlierIdsClosed);
    });

    // This backup is older than all restores, so only the journal of orders says which nodes have served stock since.
    renameSync(first, `${fileOf("stock")}.copy`);
    const [, , third] = await loseAndRestore();
    expect(idsOf(third)).toEqual(expect.arrayContaining(lost));
    const entries = describeJournal(join(data, "coordinator", "journal.db")).rows.flatMap((row) => row.entries);
    expect(entries).toContainEqual(expect.objectContaining({ service: "stock", node: repeated?.node }));
  });

  test("without its folder, a branch that no file has committed is listed, and ends as advised", async () => {
    const { serve, data, address, start, withClient, during, commit, fileOf, read } = await machine();
    const running = start(serve);
    let id = "";
    await withClient(async (client) => {
      await commit(client);
      const transaction = await client.begin();
      ({ id } = transaction);
      for (const name of NAMES) await transaction.on(name).sql("INSERT INTO item DEFAULT VALUES");
      const writer = new Database(fileOf("orders"), { timeout: 600_000 }).exec("BEGIN IMMEDIATE");
      transaction.commit().catch(() => undefined);
      await eventually("stock has voted", async () => describeJournal(fileOf("stock")).openTransactions.length > 0);
      running.child.kill("SIGKILL");
      await running.finished;
      writer.close();
    });
    rmSync(data, { recursive: true });

    const report = await expectToRun([...serve, "--restore", ...AGREED]);
    expect(report).toContain(`no file has committed them: ${id}.`);
    const [, resolve = ""] = /nemcon (operator resolve .*)/.exec(report) ?? [];
    await during(serve, async (client) => {
      await eventually("stock answers", () => client.query("stock", "SELECT 1").then(Boolean, () => false));
      await expectToRun([
        ...resolve.replace("ID", id).replace("NAME@ADDRESS", `stock@${address}`).split(" "),
        ...AGREED,
      ]);
      await commit(client);
    });
    expect(NAMES.map((name) => read(name))).toEqual([[2], [2]]);
  });

  test("a reset waits for the messages, and leaves files that are served as new, like one from a dump", async () => {
    const { serve, data, address, start, create, during, commit, fileOf, folder, read } = await machine();
    const reset = ["operator", "reset", data, ...NAMES.map(fileOf), "--yes"];
    await during(serve, async (client) => {
      await client.submit({
        branches: [{ participant: "orders", operations: [{ message: { topic: "t", body: 1 } }] }],
      });
      await commit(client);
      expect((await nemcon(reset)).stderr).toContain("JOURNAL_LOCKED");
    });
    const dump = read("stock", "SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL ORDER BY rowid").join(";");
    for (const ending of ["", "-wal", "-shm"]) rmSync(fileOf("stock") + ending, { force: true });
    create("stock");
    expect((await start(serve).finished).stderr).toContain("nemcon operator reset");
    const refusal = (await nemcon(reset)).stderr;
    expect(refusal).toContain("first run nemcon serve once with --restore");
    await expectToRun([...serve, "--restore", ...AGREED]);
    const [, skip = ""] = /run: nemcon (messages .*ADDRESS)/.exec(refusal) ?? [];
    await during(serve, async (client) => {
      await commit(client);
      await expectToRun(skip.replace("ADDRESS", address).split(" "));
      await commit(client);
    });
    rmSync(fileOf("stock"));
    expect(await expectToRun(["operator", "reset", data, "--yes"])).toContain("reset the rest of them too");
    expect(await expectToRun(reset)).toContain("Start nemcon again");
    expect(readdirSync(folder).toSorted()).toEqual(["data", "orders.db"]);
    expect(read("orders", "SELECT name FROM sqlite_schema")).toEqual(["item"]);

    new Database(fileOf("stock")).exec(`${dump}; INSERT INTO item DEFAULT VALUES`).close();
    await during(serve);
    expect(NAMES.map((name) => read(name))).toEqual([[4], [2]]);
  });

  test("a restore warns of waiting messages beforehand, and keeps them for a consumer that is newer", async () => {
    const { serve, during, commit, backUp, putBack, fileOf } = await machine();
    const send = (body: number): Operation[] => [{ message: { topic: "t", body } }];
    const take = async (client: Client, as: string): Promise<unknown> => {
      const stop = new AbortController();
      let first: unknown;
      await client.consume("t", { at: "orders", as, signal: stop.signal }, async (messages) => {
        first = messages[0]!.body;
        stop.abort();
      });
      return first;
    };
    await during(serve, async (client) => {
      await commit(client, send(1));
      await take(client, "old");
      await commit(client, send(2));
      await backUp("orders");
      await commit(client);
    });
    putBack("orders");
    const preview = await expectToRun(["operator", "restore", fileOf("orders"), "--at", "", "--dry-run"]);
    expect(preview).toMatch(/1 message of t waited for the consumer old.*They will be parked/);
    expect((await nemcon([...serve, "--restore", "--reason", "a test"])).stderr).toMatch(
      /restores orders .*are parked/,
    );
    await expectToRun([...serve, "--restore", ...AGREED]);
    await during(serve.toSpliced(1, 0, "--messages-keep-ms", "1s"), async (client) => {
      await commit(client, send(3));
      expect(await take(client, "old")).toBe(3);
      const topicOf = async () =>
        JSON.parse(await expectToRun(["messages", "--at", "orders", "--coordinator", serve.at(-1)!, "--json"]));
      await eventually("the first message is deleted", async () => (await topicOf()).topics[0].messages < 3);
      expect(await take(client, "new")).toBe(2);
    });
  });
});

test("embed prints the command that restores its files", async () => {
  const { data, fileOf, commit, backUp, putBack } = await machine();
  const operations = { nothing: { arguments: {}, run: () => undefined } };
  const participants = Object.fromEntries(NAMES.map((name) => [name, { database: fileOf(name), operations }]));
  const start = () => embed({ directory: data, participants, log: silentLog() });
  const commitOnce = async (): Promise<void> => {
    const client = await start();
    await commit(client);
    await client.close();
  };
  await commitOnce();
  await backUp("stock");
  await commitOnce();
  putBack("stock");
  const { message } = await start().then(
    () => new Error("it has started"),
    (error: Error) => error,
  );
  await expectToRun([...adviceIn(message), ...AGREED]);
  await commitOnce();
});

test("a sidecar, a participant and a coordinator each print a command that works as it is", async () => {
  const { data, address, start, stop, withClient, commit, fileOf, backUp, putBack } = await machine();
  const joins = (name: string) => ["--node", name, "--database", fileOf(name), "--coordinators", address];
  const commands: Record<string, string[]> = {
    coordinator: ["coordinator", "--node", "c", "--directory", data, "--listen", address],
    orders: ["sidecar", ...joins("orders"), "--local", "127.0.0.1:0"],
    stock: ["participant", ...joins("stock"), "--listen", "127.0.0.1:0"],
  };
  const running = Object.fromEntries(Object.entries(commands).map(([name, words]) => [name, start(words)]));
  await withClient(commit);
  for (const name of NAMES) await backUp(name);
  await withClient(commit);
  for (const [name, words] of Object.entries(commands).toReversed()) {
    await stop(running[name]!);
    if (name === "coordinator") rmSync(data, { recursive: true });
    else putBack(name);
    await expectToRun([...adviceIn((await start(words).finished).stderr), ...AGREED]);
    running[name] = start(words);
    await withClient(commit);
  }
});

test("the only machine of a cluster file is not told to ask itself", async () => {
  const { folder, address, start, during, backUp, putBack, fileOf } = await machine();
  const participants = Object.fromEntries(NAMES.map((name) => [name, fileOf(name)]));
  writeFileSync(join(folder, "cluster.yaml"), JSON.stringify({ machines: { m1: { address, participants } } }));
  const serve = ["serve", "--config", "cluster.yaml", "--machine", "m1"];
  await during(serve);
  await backUp("stock");
  await during(serve);
  putBack("stock");
  await expectToRun([...adviceIn((await start(serve).finished).stderr), ...AGREED]);
  await during(serve);
});

const litestream = condaPrograms("litestream");

test.skipIf(litestream === null && !inCi)(
  "the manual's steps move two files to another machine by Litestream",
  async () => {
    const terminal = new Terminal();
    const page = pageOf(manual.recoveryOnOneMachine);
    const serve = "nemcon serve orders=orders.db stock=stock.db --listen 127.0.0.1:7410 --log-level warn &";
    const insert = "'INSERT INTO item DEFAULT VALUES'";
    const submit = `nemcon tx submit --coordinator 127.0.0.1:7410 --on orders ${insert} --on stock ${insert}`;
    const count = (name: string): string => `sqlite3 ${name}.db 'SELECT count(*) FROM item'`;
    await terminal.run(`PATH=${litestream}:$PATH REPLICAS=file://$PWD/replicas; mkdir old new; cd old`);
    await terminal.run(`for name in orders stock; do sqlite3 $name.db '${TABLE}'; done\n${serve}`);
    await terminal.run(page("litestream replicate"));
    await terminal.run(`${submit} --timeout-ms 600000; cd ../new`);
    const fetch = page("litestream restore");
    await terminal.until(
      `rm -f *; { ${fetch.trim().replace("\n", " && ")} && echo $(${count("orders")}) $(${count("stock")}) rows; }`,
      "1 1 rows",
    );
    await terminal.run("kill -9 $(jobs -p); wait");
    const restore = page("--restore").replace(
      "nemcon serve orders=orders.db stock=stock.db --restore",
      "nemcon serve --restore orders=orders.db stock=stock.db",
    );
    expect(await terminal.run(restore)).toContain('"service":"stock"');
    await terminal.run(serve);
    await terminal.run(`${submit} --timeout-ms 600000`);
    await terminal.until(`echo $(${count("orders")}) $(${count("stock")}) rows`, "2 2 rows");

    // A machine that still runs is replaced without a restore.
    await terminal.run("kill $(jobs -p); wait; cd ..");
    mkdirSync(join(terminal.directory, "third"));
    cpSync(join(terminal.directory, "new"), join(terminal.directory, "third"), { recursive: true });
    await terminal.run(`cd third\n${serve}`);
    expect(await terminal.run(`${submit} --timeout-ms 600000`)).toContain("committed");
  },
);
