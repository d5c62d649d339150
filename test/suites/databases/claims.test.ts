/** Which server a participant claims when its address leads elsewhere, and which ones it waits for or refuses. */

import { describe, expect, onTestFinished, test, vi } from "vitest";
import { statement } from "../../../participant/resources/sql-common/server.ts";
import { isMissing, type DatabaseServer } from "../../support/database-servers.ts";
import { onEmptyServer } from "./empty-server.ts";
import { ownershipAt, participantAt, sessionOf } from "./sql-parts.ts";

describe.skipIf(isMissing("mariadb"))("on mariadb", () => {
  let database: DatabaseServer;
  onEmptyServer("mariadb", async (empty) => {
    database = empty;
    await database.create("shop", "CREATE DATABASE copy", "CREATE USER reader", "GRANT SELECT ON shop.* TO reader");
  });

  /** Locks belong to a database, so another database is as foreign to the participant as another server. */
  function participant(changed: Parameters<typeof ownershipAt>[1] = {}) {
    const made = ownershipAt(database.urlOf("shop"), changed);
    const leadTo = (name: string, user?: string): void => {
      const other = participantAt(database.urlOf(name, user), { owner: made.owner }).server;
      Object.assign(made.server, { connect: other.connect.bind(other) });
    };
    return { ...made, leadTo };
  }

  async function makeReadOnly(): Promise<void> {
    onTestFinished(async () => void (await database.sql("", "SET GLOBAL read_only = OFF")));
    await database.sql("", "SET GLOBAL read_only = ON");
  }

  test("a replica that is behind is waited for without an alarm, and served after its promotion", async () => {
    const listLost = vi.fn<() => string>(() => "");
    const { ownership, owner, fatal } = participant({ listLost });
    await ownership.advance();
    (await ownership.held()).close();
    const setGeneration = (to: number) => `UPDATE nemcon_nodes SET generation = ${to} WHERE owner = '${owner}'`;
    await database.sql("shop", setGeneration(0));
    await makeReadOnly();
    await expect(ownership.check()).rejects.toThrow("it is read-only");
    await database.sql("shop", setGeneration(1), "SET GLOBAL read_only = OFF");
    await expect.poll(() => ownership.check(), { interval: 5 }).toBeUndefined();
    expect([listLost.mock.calls, fatal]).toEqual([[], []]);
  });

  test("a read-only server is kept while the address leads to it, to a replica, or nowhere", async () => {
    const { ownership, leadTo } = participant();
    const holder = await ownership.held();
    await makeReadOnly();
    for (const name of ["shop", "copy", "missing"]) {
      leadTo(name);
      await ownership.check();
    }
    expect(holder.isOpen).toBe(true);
  });

  test("no branch runs on another server, until the first one is read-only and the participant has left it", async () => {
    const { ownership, server, leadTo } = participant();
    Object.assign(server, { readOnly: statement("SELECT 1 FROM DUAL WHERE @demoted") });
    const branch = await ownership.connect("branches");
    leadTo("copy");
    await expect(ownership.connect("branches")).rejects.toThrow("leads to another server");
    await ownership.check();
    leadTo("shop");
    await ownership.run(statement("SET @demoted = 1"));
    await ownership.check();
    leadTo("copy");
    await expect(ownership.check()).rejects.toThrow("has become read-only");
    expect(branch.isOpen).toBe(false);
    const onCopy = () => database.sql("", "SELECT id FROM information_schema.processlist WHERE db = 'copy'");
    await expect.poll(onCopy, { interval: 5 }).toEqual([]);
  });

  test("a new claim closes the connections of the claim before it, which may be on another server", async () => {
    const { ownership, leadTo } = participant();
    const branch = await ownership.connect("branches");
    (await ownership.held()).close();
    leadTo("copy");
    await ownership.check();
    expect(branch.isOpen).toBe(false);
  });

  test("all connections end when the one with the lock gets another session", async () => {
    const { ownership, server } = participant();
    const branch = await ownership.connect("branches");
    Object.assign(server, { sessionId: statement("SELECT CONNECTION_ID() + 1") });
    await expect(ownership.check()).rejects.toThrow("pooler");
    expect(branch.isOpen).toBe(false);
  });

  test("one answer from another session ends all connections, though the next comes from the right one", async () => {
    const { ownership, server } = participant();
    const branch = await ownership.connect("branches");
    await ownership.run(statement("SET @turn = 0"));
    Object.assign(server, { sessionId: statement("SELECT CONNECTION_ID() + (@turn := 1 - @turn)") });
    await expect(ownership.readChecked(statement("SELECT 1"))).rejects.toThrow("pooler");
    expect(branch.isOpen).toBe(false);
  });

  test("branches keep their connections when the generation merely can't be read", async () => {
    const { ownership, server } = participant();
    const branch = await ownership.connect("branches");
    Object.assign(server.tables, { nodes: "(SELECT unreadable) AS nodes" });
    await expect(ownership.check()).rejects.toThrow("unreadable");
    expect(branch.isOpen).toBe(true);
  });

  test("branches lose their connections when the generation's table is gone, as in a recreated database", async () => {
    const { ownership, server } = participant();
    const branch = await ownership.connect("branches");
    Object.assign(server.tables, { nodes: "missing" });
    await expect(ownership.check()).rejects.toThrow("missing");
    expect(branch.isOpen).toBe(false);
  });

  test("all lost sessions are ended, but not a live one that has got the number of a lost one", async () => {
    const { ownership, server } = participant();
    const [live, reused, lost] = await Promise.all([1, 2, 3].map(() => ownership.connect("branches")));
    Object.assign(reused ?? {}, { id: live?.id });
    for (const each of [reused, lost]) Object.defineProperty(each, "isOpen", { value: false });
    onTestFinished(() => reused?.close());
    await ownership.check();
    await expect.poll(() => server.sessions(ownership.run), { interval: 5 }).not.toContain(lost?.id);
    expect((await live?.run(statement("SELECT 1")))?.rows).toHaveLength(1);
  });

  test.each([
    ["a replica", 2, 4],
    ["a restarted process", undefined, 2],
  ])("%s claims the server if earlier sessions end while it looks", async (_, incarnation, lastLook) => {
    const { ownership, server, owner } = participant({ incarnation });
    const paused = await sessionOf(server);
    if (incarnation !== undefined) await server.lock(paused.run, owner);
    const sessions = server.sessions.bind(server);
    let looks = 0;
    Object.assign(server, {
      terminate: () => [statement("KILL 999999999")],
      sessions: async (run: typeof paused.run) => {
        looks += 1;
        if (looks === lastLook) await paused.ask("DO RELEASE_ALL_LOCKS()");
        return sessions(run);
      },
    });
    expect((await ownership.held()).isOpen).toBe(true);
  });

  test("a participant that is stopping claims nothing, also with a connection that was being opened", async () => {
    const { ownership } = participant();
    const claim = ownership.held();
    ownership.close();
    await expect(claim).rejects.toThrow("is stopping");
    await expect(ownership.held()).rejects.toThrow("is stopping");
  });

  test("a participant that stops while its generation rises does not write to its closed journal", async () => {
    const { ownership, journal, owner } = participant();
    const holder = await ownership.held();
    const { run } = holder;
    const stopping: typeof run = (...statements) =>
      run(...statements).finally(() => statements[0]?.text.includes(owner) && ownership.close());
    Object.assign(holder, { run: stopping });
    await expect(ownership.advance()).rejects.toThrow("has ended");
    expect(journal.generation).toBe(0);
  });

  test("missing rights stop a participant at its start, and only then", async () => {
    const [starting, serving] = [participant(), participant()];
    (await serving.ownership.held()).close();
    for (const { ownership, leadTo } of [starting, serving]) {
      leadTo("shop", "reader");
      await expect(ownership.check()).rejects.toThrow("GRANT SELECT, INSERT");
    }
    expect([starting.fatal, serving.fatal]).toMatchObject([[{ reason: "DATABASE_UNUSABLE" }], []]);
  });

  test("a server that is read-only at the start does not stop the participant", async () => {
    const { ownership, fatal } = participant();
    await makeReadOnly();
    await expect(ownership.check()).rejects.toThrow("it is read-only");
    expect(fatal).toEqual([]);
  });

  test("tables of a later format are refused, and a server's warnings are passed on", async () => {
    await database.create("later", "CREATE TABLE visit (n INT) ENGINE = MyISAM");
    const { ownership, server, warnings } = ownershipAt(database.urlOf("later"));
    const { run, ask } = await sessionOf(participantAt(database.urlOf("later")).server);
    await server.setUp(run);
    await ask("INSERT INTO nemcon_nodes VALUES ('format', '', 2)");
    await expect(ownership.check()).rejects.toMatchObject({ reason: "JOURNAL_FORMAT" });
    expect(warnings.join()).toContain("refused writes to visit");
    expect(warnings.join()).not.toContain("nemcon's tables");
  });
});
