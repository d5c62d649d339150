/** What an address and a server's settings ask for is honoured on real servers, or refused by name. */

import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { makeCertificates } from "../../../cli/certificates/make.ts";
import { Connector, readPostgresAddress } from "../../../runtime/databases/drivers/index.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { dev, type Ready } from "../../support/processes/dev.ts";
import { ExternalCluster } from "../../support/databases/cluster.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-addresses-"));
const [authority, certificate, key] = ["authority.pem", "db.pem", "db.key"].map((name) => join(directory, name)) as [
  string,
  string,
  string,
];
beforeAll(async () => {
  await makeCertificates(directory, [{ name: "db", hosts: ["127.0.0.1"], isNode: true }], { days: 2, renew: false });
  // PostgreSQL runs as nobody where the tests run as root, and takes only a key of its own.
  chmodSync(directory, 0o755);
  if (process.getuid?.() === 0) chownSync(key, 65_534, 65_534);
});
afterAll(() => rmSync(directory, { recursive: true }));

/** The rows of a statement at a participant on this address; or why it does not start. */
async function through(address: string, sql: string): Promise<unknown> {
  const cluster = await ExternalCluster.start();
  await cluster.serve("a", { database: address });
  const answer = await cluster.rows("a", sql).catch((error: Error) => error.message);
  await cluster.stop("a");
  return answer;
}

async function doctor(...args: readonly string[]) {
  const { code, stdout } = await nemcon(["doctor", ...args, "--json"]);
  const { checks } = JSON.parse(stdout) as { checks: { name: string; verdict: string; detail: string }[] };
  const troubles = checks.filter(({ verdict }) => verdict !== "ok");
  /** The statements that it gives to an administrator. */
  const mends = troubles.flatMap(
    ({ detail }) => /Let .*? run(?: in \w+)?: (.*);$/.exec(detail)?.[1]?.split("; ") ?? [],
  );
  return { code, mends, said: troubles.map(({ name, verdict, detail }) => `${verdict} ${name}: ${detail}`).join("\n") };
}

describe.skipIf(isMissing("postgres"))("PostgreSQL", () => {
  let server: DatabaseServer;
  let stock: DatabaseServer;
  const hasTls = "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
  beforeAll(async () => {
    const hba = join(directory, "hba.conf");
    writeFileSync(hba, "local all all trust\nhost all postgres all trust\nhost all all all scram-sha-256\n");
    [server, stock] = await Promise.all([
      startServer("postgres", {
        ssl: "on",
        ssl_cert_file: certificate,
        ssl_key_file: key,
        hba_file: hba,
        unix_socket_directories: ".",
      }),
      startServer("postgres", { max_prepared_transactions: 0 }),
    ]);
    await server.sql("", "CREATE ROLE app LOGIN SUPERUSER PASSWORD '50%off'", "CREATE ROLE plain LOGIN PASSWORD 'x'");
  });
  afterAll(() => Promise.all([server.close(), stock.close()]));

  test("TLS is used and checked as the address says", async () => {
    const [url, plain] = [server.urlOf("postgres", "app:50%off"), stock.urlOf("postgres")];
    const byName = url.replace("127.0.0.1", "db.invalid");
    for (const address of [
      `${url}?sslmode=prefer`,
      `${url}?sslmode=no-verify&channel_binding=require`,
      `${url}?sslmode=verify-full&sslrootcert=${authority}`,
      `${byName}?hostaddr=127.0.0.1&sslmode=verify-ca&sslrootcert=${authority}`,
    ])
      expect(await through(address, hasTls), address).toEqual([[1]]);
    expect(await through(`${plain}?sslmode=prefer`, hasTls)).toEqual([[0]]);
    for (const [address, why] of [
      [`${url}?sslmode=require`, "sslrootcert=FILE"],
      [`${server.urlOf("postgres", "app")}?sslmode=no-verify`, "it wants a password"],
      [`${byName}?hostaddr=127.0.0.1&sslmode=verify-full&sslrootcert=${authority}`, "not trusted"],
      [`${plain}?sslmode=no-verify`, "the server has none"],
      [`${url}?channel_binding=require`, "channel_binding=require"],
      [`${server.urlOf("postgres")}?sslmode=no-verify&channel_binding=require`, "channel_binding=require"],
    ] as const)
      expect(await through(address, hasTls), address).toContain(why);
  });

  describe("the password file", () => {
    const file = join(directory, "pgpass");
    const [RIGHT, WRONG] = [String.raw`a\:b\\`, "*:*:*:*:wrong"];
    const [LOGS_IN, REFUSED, NONE] = ["logs in", "authentication failed", "it wants a password"];
    const BY_NAME = "host=localhost hostaddr=127.0.0.1";
    const BY_IPV6 = "host=::1 hostaddr=127.0.0.1";
    // Debian's wrapper around psql would supply a host that is left out.
    const BY_NUMBER = "host='' hostaddr=127.0.0.1";
    beforeAll(() => server.sql("", String.raw`CREATE ROLE filed LOGIN PASSWORD 'a:b\'`));

    function write(lines: string, mode = 0o600): void {
      writeFileSync(file, lines.replace("PORT", String(server.port)));
      chmodSync(file, mode);
      vi.stubEnv("PGPASSFILE", file);
      vi.stubEnv("PGPASSWORD", undefined);
      vi.stubEnv("LC_ALL", "C");
      onTestFinished(() => void vi.unstubAllEnvs());
    }

    async function logIn(host = "host=127.0.0.1") {
      const address = `${host} port=${server.port} user=filed dbname=postgres sslmode=disable`;
      const opening = new Connector(readPostgresAddress(address)).open({ name: "test", settings: {} });
      const said = await opening.then(({ client }) => client.end()).then(() => LOGS_IN, String);
      const psql = spawnSync("psql", ["-wXc", "SELECT 1", address], { encoding: "utf8" });
      return { said, psqlSaid: psql.status === 0 ? LOGS_IN : psql.stderr };
    }

    const inBoth = (text: string) => ({
      said: expect.stringContaining(text) as unknown,
      psqlSaid: expect.stringContaining(text === NONE ? "no password supplied" : text) as unknown,
    });

    test.for<[rule: string, lines: string, expected: string, host?: string]>([
      ["the first matching line counts", `127.0.0.1:PORT:postgres:filed:${RIGHT}\n${WRONG}\n`, LOGS_IN],
      ["a wildcard hides later lines", `${WRONG}\n127.0.0.1:PORT:postgres:filed:${RIGHT}\n`, REFUSED],
      ["an empty password hides later lines", `*:*:*:*:\n*:*:*:*:${RIGHT}`, NONE],
      ["each field must match", `a:*:*:*:x\n*:1:*:*:x\n*:*:a:*:x\n*:*:*:a:x\n*:*:*:*:${RIGHT}`, LOGS_IN],
      ["comments and short lines are skipped", `#${WRONG}\n*:*:*:*\n\n*:*:*:*:${RIGHT}\r\n`, LOGS_IN],
      ["a backslash escapes any character", `\\${WRONG}\n*:*:*:f\\iled:${RIGHT}`, LOGS_IN],
      ["a colon ends the password", `*:*:*:*:${RIGHT}:more`, LOGS_IN],
      ["a last backslash belongs to the password", "*:*:*:*:a\\:b\\", LOGS_IN],
      ["host counts before hostaddr", `127.0.0.1:*:*:*:x\nlocalhost:*:*:*:${RIGHT}`, LOGS_IN, BY_NAME],
      ["a host's colons need no backslashes", `::10:*:*:*:x\n::1:PORT:*:*:${RIGHT}\n${WRONG}`, LOGS_IN, BY_IPV6],
      ["a host's colons may have backslashes", `\\:\\:1:*:*:*:${RIGHT}`, LOGS_IN, BY_IPV6],
      ["hostaddr counts without a host", `localhost:*:*:*:x\n127.0.0.1:*:*:*:${RIGHT}`, LOGS_IN, BY_NUMBER],
    ])("as in psql, %s", async ([, lines, expected, host]) => {
      write(lines);
      expect(await logIn(host)).toEqual(inBoth(expected));
    });

    test("as in psql, it gives way to PGPASSWORD unless that is empty", async () => {
      write(`*:*:*:*:${RIGHT}`);
      vi.stubEnv("PGPASSWORD", "");
      expect(await logIn()).toEqual(inBoth(LOGS_IN));
      vi.stubEnv("PGPASSWORD", "wrong");
      expect(await logIn()).toEqual(inBoth(REFUSED));
    });

    test("as in psql, it is ignored until only its owner has access", async () => {
      write(`*:*:*:*:${RIGHT}`, 0o640);
      expect(await logIn()).toEqual({ ...inBoth(NONE), said: expect.stringContaining("chmod 600") });
      chmodSync(file, 0o600);
      expect(await logIn()).toEqual(inBoth(LOGS_IN));
    });

    test("a line for hostaddr serves if no line matches the host", async () => {
      write(`127.0.0.1:*:*:*:${RIGHT}`);
      expect((await logIn(BY_NAME)).said).toBe(LOGS_IN);
    });
  });

  test("a socket, several hosts of which one takes writes, and a schema", async () => {
    const where = "SELECT current_setting('port')::int, current_schema()::text";
    for (const each of [server, stock]) await each.create("twin", "CREATE SCHEMA tenant");
    await stock.sql("", "ALTER DATABASE twin SET default_transaction_read_only = on");
    for (const address of [
      `postgres://app@/twin?host=${server.directory}&port=${server.port}&schema=tenant`,
      `postgres://postgres@127.0.0.1:9,127.0.0.1:${stock.port},127.0.0.1:${server.port}/twin?options=-c search_path=tenant`,
    ])
      expect(await through(address, where), address).toEqual([[server.port, "tenant"]]);
  });

  test("doctor fails on a server that can't prepare, and its last line says that no service can join", async () => {
    const url = stock.urlOf("postgres");
    for (const words of [
      ["--database", url],
      [`a=${url}`, `b=${server.urlOf("postgres")}`],
    ])
      expect(await nemcon(["doctor", ...words])).toMatchObject({
        code: 78,
        stdout: expect.stringMatching(/\nNo service can join .* max_prepared_transactions = 0\.\n$/),
      });
  });

  test("doctor and dev name what is missing, and the statements that they give mend it", async () => {
    await server.create("locked", "SELECT 1");
    const url = server.urlOf("locked", "plain:x");
    const refused = await nemcon([
      "dev",
      "--port",
      "0",
      "--participant",
      `a=${url}`,
      "--directory",
      join(directory, "no"),
    ]);
    expect(refused).toMatchObject({ code: 78, stderr: expect.stringContaining("a: The role plain may not create") });
    const { code, mends } = await doctor("--database", url);
    expect(code).toBe(78);
    await server.sql("locked", ...mends);
    expect(await doctor("--database", url)).toMatchObject({ code: 0, said: "" });
    expect(await through(url, "SELECT 1")).toEqual([[1]]);
    expect((await doctor("--database", `${url}?schema=missing`)).said).toMatch(/^warning settings: .*missing/);

    const [config, operations] = [join(directory, "a.yaml"), join(directory, "operations.yaml")];
    writeFileSync(operations, "pay: { statements: ['SELECT :amount'] }");
    const database = server.urlOf("locked", "plain:wrong");
    writeFileSync(
      config,
      JSON.stringify({
        node: "a",
        listen: "127.0.0.1:0",
        directory,
        coordinators: ["127.0.0.1:9"],
        database,
        operations,
      }),
    );
    const { said } = await doctor("--config", config, "--role", "participant");
    expect(said).toMatch(
      /failed operations: .*:amount, which is not a declared argument.*\nfailed database: .*password authentication failed/,
    );
    expect(said).not.toContain("wrong");
  });

  test("commits stay synchronous whatever the database says, then or later, and an unlogged table is warned of", async () => {
    await server.create("hasty", "CREATE UNLOGGED TABLE cache (n INT)");
    const [cluster, url] = [await ExternalCluster.start(), server.urlOf("hasty")];
    await cluster.serve("a", { database: url });
    await cluster.logs("empties cache");
    await cluster.client.query("a", "SELECT 1");
    const setting = "SELECT current_setting('synchronous_commit')";
    await server.sql("", "ALTER DATABASE hasty SET synchronous_commit = off");
    expect(await cluster.rows("a", setting)).toEqual([["on"]]);
    await cluster.stop("a");
    await server.sql("", "ALTER DATABASE hasty SET synchronous_commit = local");
    expect(await through(url, setting)).toEqual([["on"]]);
  });

  test("a lock that nemcon adds hides no row under row security", async () => {
    await server.create(
      "tenants",
      "CREATE TABLE note (id INT)",
      "INSERT INTO note VALUES (1), (2)",
      "GRANT ALL ON note TO plain",
      "ALTER TABLE note ENABLE ROW LEVEL SECURITY",
      "CREATE POLICY reads ON note FOR SELECT USING (true)",
      "CREATE POLICY writes ON note FOR UPDATE USING (id = 1)",
    );
    const cluster = await ExternalCluster.start();
    await cluster.serve("a", { database: server.urlOf("tenants"), isolation: "locking-reads" });
    const operations = [{ sql: "SET LOCAL ROLE plain" }, { sql: "SELECT id FROM Note ORDER BY id" }];
    expect(await cluster.client.submit({ branches: [{ participant: "a", operations }] })).toMatchObject({
      results: { a: [{}, { rows: [[1], [2]], unlocked: true }] },
    });
  });

  test("dev commits over one stock PostgreSQL, and says at once what two need", async () => {
    for (const name of ["one", "two"]) await stock.create(name, "CREATE TABLE t (n INT)");
    const schema = join(directory, "own.sql");
    writeFileSync(schema, "CREATE TABLE t (n INTEGER)");
    const own = [`own=${schema}`, `one=${stock.urlOf("one")}`, `two=${stock.urlOf("two")}`].flatMap((each) => [
      "--participant",
      each,
    ]);
    const { child, ended, line, stderr } = dev([
      "--port",
      "0",
      "--coordinators",
      "1",
      "--acceptors",
      "1",
      "--directory",
      join(directory, "dev"),
      ...own,
    ]);
    const { coordinators } = await line<Ready>();
    const on = ["own", "one"].flatMap((name) => ["--on", name, "INSERT INTO t VALUES (1)"]);
    expect(await nemcon(["tx", "submit", "--coordinator", coordinators.join(), ...on])).toMatchObject({ code: 0 });
    child.kill("SIGTERM");
    await ended;
    expect(stderr()).toMatch(/one and two have .* ALTER SYSTEM SET max_prepared_transactions/);
  });
});

for (const kind of ["mariadb", "mysql"] as const)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    const status = kind === "mysql" ? "performance_schema" : "information_schema";
    const hasTls = `SELECT variable_value <> '' FROM ${status}.session_status WHERE variable_name = 'Ssl_cipher'`;
    const global = async (name: string, value: string): Promise<void> => {
      await server.sql("", `SET GLOBAL ${name} = ${value}`);
      onTestFinished(async () => void (await server.sql("", `SET GLOBAL ${name} = DEFAULT`)));
    };
    beforeAll(async () => {
      server = await startServer(kind, {
        "ssl-cert": certificate,
        "ssl-key": key,
        "log-bin": "log",
        "sync-binlog": 1,
        "binlog-ignore-db": "unlogged",
      });
      await server.create("shop", "CREATE USER app IDENTIFIED BY 'p@ss'", "GRANT ALL ON shop.* TO app");
      await server.sql("", `GRANT PROCESS${kind === "mysql" ? ", XA_RECOVER_ADMIN" : ""} ON *.* TO app`);
    });
    afterAll(() => server.close());

    test("a password works over TCP, TLS and a socket, also one that the server has not seen since its start", async () => {
      const url = server.urlOf("shop", "app:p@ss");
      for (const [query, isEncrypted] of [
        ["", 0],
        [`socket=${join(server.directory, "socket")}`, 0],
        ["ssl-mode=REQUIRED", 1],
        [`ssl-mode=VERIFY_IDENTITY&ssl-ca=${authority}`, 1],
      ] as const) {
        // Empties MySQL's cache of passwords, as a restart does.
        await server.sql("", "FLUSH PRIVILEGES");
        expect(await through(`${url}?${query}`, hasTls), query).toEqual([[isEncrypted]]);
      }
      expect(await through(`${url}?ssl=1`, hasTls)).toContain("ssl-ca=FILE");
    });

    test("what init_connect and the address set holds in every branch, beside settings that hinder nemcon's own statements", async () => {
      await server.create("tuned", "GRANT ALL ON tuned.* TO app");
      await global("init_connect", "'SET group_concat_max_len = 77, lc_time_names = de_DE'");
      await global("sql_select_limit", "1");
      await global("sql_safe_updates", "1");
      await global("completion_type", "'CHAIN'");
      const cluster = await ExternalCluster.start();
      const database = `${server.urlOf("tuned", "app:p@ss")}?time_zone=%2B09:00&sql_mode=ANSI`;
      await cluster.serve("a", { database, connections: "1" });
      const settings = `SELECT @@group_concat_max_len, @@lc_time_names, @@time_zone, 'a' || 'b' AS "x"`;
      for (const _ of [1, 2]) expect(await cluster.rows("a", settings)).toEqual([[77, "de_DE", "+09:00", "ab"]]);
      await expect.poll(() => server.sql("tuned", "SELECT count(*) FROM nemcon_marks")).toEqual([["0"]]);
    });

    if (kind === "mysql")
      test("a database that is kept out of the binary log is refused", async () => {
        await server.create("unlogged", "SELECT 1");
        expect(await through(server.urlOf("unlogged"), "SELECT 1")).toContain("out of the binary log");
        expect(await through(`${server.urlOf("shop")}?init_command=SET sql_log_bin=0`, "SELECT 1")).toContain(
          "sql_log_bin = OFF",
        );
      });
    else
      test("the server's own checks and limits fail a statement, and are no outage", async () => {
        await server.create(
          "limited",
          "CREATE TABLE t (n INT)",
          "CREATE PROCEDURE refuse() SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 45001",
          // What max_statement_time answers, without a wait.
          "CREATE PROCEDURE endless() SIGNAL SQLSTATE '70100' SET MYSQL_ERRNO = 1969",
        );
        await global("innodb_snapshot_isolation", "ON");
        await global("sql_mode", "'EMPTY_STRING_IS_NULL'");
        await global("init_connect", "'SET group_concat_max_len = 77, @tenant = 1'");
        await server.sql("", "GRANT ALL ON limited.* TO app");
        const cluster = await ExternalCluster.start();
        await cluster.serve("a", {
          database: server.urlOf("limited", "app:p@ss"),
          connections: "1",
        });
        const submit = (sql: string) =>
          cluster.client.submit({ branches: [{ participant: "a", operations: [{ sql }] }] });
        expect(await submit("CALL refuse()")).toMatchObject({ reason: "STATEMENT_FAILED", sqlState: "45000" });
        expect(await submit("SELECT n FROM t a, t b")).toMatchObject({ reason: "STATEMENT_FAILED" });
        expect(await submit("CALL endless()")).toMatchObject({ reason: "TIMEOUT", errorNumber: 1969 });
        expect(await cluster.rows("a", "SELECT @@innodb_snapshot_isolation, @@group_concat_max_len")).toEqual([
          [0, 77],
        ]);
        expect(cluster.said).toContain("init_connect sets");
      });

    test("doctor names what is missing, and the statements that it gives mend it", async () => {
      await server.create("locked", "CREATE USER plain", "GRANT SELECT ON locked.* TO plain");
      const url = server.urlOf("locked", "plain");
      const { code, mends, said } = await doctor("--database", url);
      expect([code, said.includes("XA_RECOVER_ADMIN")]).toEqual([78, kind === "mysql"]);
      await server.sql("locked", ...mends);
      const onlyOfLogReaders: unknown = expect.stringMatching(/^warning settings: .*change data capture.*$/);
      expect(await doctor("--database", url)).toMatchObject({ code: 0, said: onlyOfLogReaders });
      expect(await through(url, "SELECT 1")).toEqual([[1]]);
      await global("binlog_format", "'STATEMENT'");
      expect(await through(url, "SELECT 1")).toContain("SET GLOBAL binlog_format = 'ROW'");
    });
  });

test.skipIf(isMissing("mariadb"))(
  "MariaDB without TLS is refused by an address that demands it, and taken by one that prefers it",
  async () => {
    const server = await startServer("mariadb");
    onTestFinished(() => server.close());
    await server.create("shop", "SELECT 1");
    expect(await through(`${server.urlOf("shop")}?ssl-mode=REQUIRED`, "SELECT 1")).toContain("the server has none");
    expect(await through(`${server.urlOf("shop")}?ssl-mode=PREFERRED`, "SELECT 1")).toEqual([[1]]);
  },
);
