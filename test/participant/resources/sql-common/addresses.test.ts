/** Addresses as the databases' clients, ORMs and hosting providers write them. */

import { fileURLToPath } from "node:url";
import { afterEach, expect, test, vi } from "vitest";
import { readAddress as mariadb } from "../../../../participant/resources/mariadb/address.ts";
import { readAddress as postgres } from "../../../../runtime/databases/drivers/postgres-address.ts";
import { databaseKindOf, isUrl, withoutPassword } from "../../../../runtime/base/values/index.ts";

const FILE = fileURLToPath(import.meta.url);
afterEach(() => void vi.unstubAllEnvs());

test.each([
  [
    "postgresql://app:se@cr/e?t#@db:5433/shop",
    { user: "app", password: "se@cr/e?t#", hosts: [{ host: "db", port: 5433 }] },
  ],
  ["postgres://app:50%off@db/shop", { password: "50%off", database: "shop" }],
  ["postgres://app%40host:p%40ss@db/my%20shop", { user: "app@host", password: "p@ss", database: "my shop" }],
  ["postgres://app@host:secret@db/shop", { user: "app@host", password: "secret", hosts: [{ host: "db" }] }],
  ["postgres://app@/shop?host=/run/pg&port=6", { user: "app", hosts: [{ host: "/run/pg", port: 6 }] }],
  ["postgres://%2Frun%2Fpg/shop", { hosts: [{ host: "/run/pg", port: 5432 }] }],
  [
    "postgres://a:1,[::1]:2/shop?target_session_attrs=read-write",
    {
      hosts: [
        { host: "a", port: 1 },
        { host: "::1", port: 2 },
      ],
    },
  ],
  [
    "jdbc:postgresql://db/shop?user=app@host&password=x&currentSchema=a,b",
    { user: "app@host", settings: { search_path: "a,b" } },
  ],
  ["postgresql+psycopg://db/shop?schema=Tenant", { settings: { search_path: '"Tenant"' } }],
  [
    "host=db hostaddr=10.0.0.1 user=app password='a \\' b' dbname=shop",
    { password: "a ' b", hosts: [{ host: "10.0.0.1", name: "db" }] },
  ],
  [
    "postgres://db/shop?options=-c%20search_path%3Da\\%20b%20--work-mem=4MB%20endpoint=x",
    { settings: { search_path: "a b", work_mem: "4MB" }, switches: ["endpoint=x"] },
  ],
  [
    "postgres://db/shop?connect_timeout=9&channel_binding=require",
    { connectMs: 9_000, needsChannelBinding: true, warnings: [] },
  ],
])("PostgreSQL: %s", (address, parts) => {
  expect(databaseKindOf(address)).toBe("postgres");
  expect(postgres(address)).toMatchObject(parts);
});

test.each([
  [
    "mysql+pymysql://app:p@ss@db:3307/shop",
    { user: "app", password: "p@ss", host: "db", port: 3307, database: "shop" },
  ],
  ["app:p@ss@tcp(db:3307)/shop", { user: "app", password: "p@ss", host: "db", port: 3307 }],
  ["app@unix(/run/my.sock)/shop", { user: "app", socket: "/run/my.sock" }],
  ["jdbc:mariadb://db/shop?user=app&useUnicode=true&allowPublicKeyRetrieval=false", { user: "app", publicKey: false }],
  ["mysql://db/shop?socket=(/run/my.sock)&timezone=Z", { socket: "/run/my.sock", setUp: ["SET time_zone = '+00:00'"] }],
  ["mysql://db/shop?auth_plugin=caching_sha2_password", { foundRows: true, publicKey: true }],
  ["mysql://db/shop?rowCount=found", { foundRows: true }],
  ["mysql://db/shop?rowCount=changed", { foundRows: false }],
  [`mysql://db/shop?sslcert=${FILE}`, { tls: { mode: "verify-ca", authority: FILE, certificate: undefined } }],
  [
    `mysql://db/shop?ssl-cert=${FILE}&ssl-key=${FILE}`,
    { tls: { mode: "require", authority: undefined, certificate: FILE } },
  ],
])("MariaDB: %s", (address, parts) => {
  expect(databaseKindOf(address)).toBe("mariadb");
  expect(mariadb(address)).toMatchObject(parts);
});

test.each([
  ["postgres", "", "disable"],
  ["postgres", "sslmode=require", "verify-full"],
  ["postgres", "sslmode=require&uselibpqcompat=true", "require"],
  ["postgres", `sslmode=require&uselibpqcompat=true&sslrootcert=${FILE}`, "verify-ca"],
  ["postgres", "sslmode=no-verify", "require"],
  ["postgres", "sslmode=prefer", "prefer"],
  ["postgres", "ssl=true", "verify-full"],
  ["postgres", "ssl=true&sslmode=prefer", "verify-full"],
  ["postgres", "ssl_mode=require&ssl=false", "verify-full"],
  ["postgres", "sslrootcert=system", "verify-full"],
  ["postgres", `sslcert=${FILE}`, "verify-full"],
  ["postgres", "sslmode=require&sslaccept=accept_invalid_certs", "require"],
  ["mysql", "", "disable"],
  ["mysql", "ssl-mode=REQUIRED", "require"],
  ["mysql", `ssl_mode=required&ssl_ca=${FILE}`, "verify-ca"],
  ["mysql", "sslMode=VERIFY_IDENTITY", "verify-full"],
  ["mysql", "sslmode=verify-full", "verify-full"],
  ["mysql", "ssl=1", "verify-full"],
  ["mysql", 'ssl={"rejectUnauthorized":true}', "verify-full"],
  ["mysql", "tls=skip-verify", "require"],
  ["mysql", "sslaccept=strict", "verify-full"],
  ["mysql", "useSSL=true&verifyServerCertificate=true", "verify-ca"],
  ["mysql", "ssl-verify-server-cert=true", "verify-full"],
  ["mysql", "useSSL=false", "disable"],
])("%s://db/shop?%s has TLS in the mode %s", (scheme, query, mode) =>
  expect((scheme === "postgres" ? postgres : mariadb)(`${scheme}://db/shop?${query}`).tls.mode).toBe(mode),
);

test.each([
  ["postgres://db/shop?sslmode=verify", "sslmode=verify"],
  ["postgres://db/shop?sslnegotiation=direct", "sslnegotiation=direct"],
  ["postgres://db/shop?sslcrl=list.pem", "sslcrl"],
  ["postgres://db/shop?gssencmode=require", "gssencmode=require"],
  ["postgres://db/shop?require_auth=scram-sha-256", "require_auth"],
  ["postgres://db/shop?service=shop", "service"],
  ["postgres://db/shop?target_session_attrs=standby", "target_session_attrs=standby"],
  ["postgres://db/shop?sslrootcert=/nowhere", "sslrootcert"],
  ["postgres://db:70000/shop", "port"],
  ["mysql://db/shop?ssl=Amazon RDS", "ssl=Amazon RDS"],
  ["mysql://db/shop?sslidentity=client.p12", "sslidentity"],
  ["mysql://db/shop?read_default_file=my.cnf", "read_default_file"],
  ["mysql://db/shop?collation=latin1_bin", "not one of utf8mb4"],
  ["mysql://db/shop?sql_mode=a'b'", "has a quote"],
  ["mysql://db/shop?sql_mode='a'b", "has a quote"],
  ["mysql://a,b/shop", "several hosts"],
  ["mysql://db", "no database"],
])("%s is refused for %s", (address, name) =>
  expect(() => (address.startsWith("postgres") ? postgres : mariadb)(address)).toThrow(name),
);

test("any other parameter is warned of by its name", () => {
  expect(postgres("postgres://db/shop?connection_limit=5").warnings).toEqual([
    expect.stringContaining("connection_limit"),
  ]);
  expect(mariadb("mysql://db/shop?parseTime=true&useServerPrepStmts=true").warnings).toHaveLength(2);
});

test("libpq's variables count where the address does not say", () => {
  vi.stubEnv("PGREQUIRESSL", "1");
  expect(postgres("postgres://db/shop").tls.mode).toBe("verify-full");
  const variables = { PGOPTIONS: "-c search_path=tenant", PGSSLMODE: "verify-ca", PGHOST: "db", PGPORT: "6" };
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  expect(postgres("postgres:///shop")).toMatchObject({
    settings: { search_path: "tenant" },
    tls: { mode: "verify-ca" },
    hosts: [{ host: "db", port: 6 }],
  });
  expect(postgres("postgres://other:7/shop?sslmode=disable&options=-cjit=off")).toMatchObject({
    settings: { jit: "off" },
    tls: { mode: "disable" },
    hosts: [{ host: "other", port: 7 }],
  });
});

test.each([
  ["postgres://app:se@cr/et@host:5432/shop", "postgres://app:***@host:5432/shop"],
  [
    "postgres://host:5432/shop?password=secret&sslmode=require",
    "postgres://host:5432/shop?password=***&sslmode=require",
  ],
  ["host=db password='se cret' dbname=shop", "host=db password=*** dbname=shop"],
  ["host=db password=se;cret dbname=shop", "host=db password=***"],
  ["https://app:secret@host/tx?code=secret", "https://***@host/tx?***"],
  ["app:secret@tcp(db)/shop", "app:***@tcp(db)/shop"],
  ["Host=db;Password=secret;Database=shop", "Host=db;Password=***"],
  ["postgres://team/app:secret@db/shop", "postgres://team/app:***@db/shop"],
  ["postgres://db/shop?user=app;password=secret", "postgres://db/shop?user=app;password=***"],
])("%s is shown as %s", (address, shown) => expect(withoutPassword(address)).toBe(shown));

test("a password behind a mistyped separator is not in the error", () => {
  expect(() => postgres("postgres://db/shop?sslmode=require;password=secret")).toThrow("sslmode=require… is not");
});

test.each(["shop.db", "/data/host=db/shop.db", String.raw`C:\data\shop.db`, "a@b(c)/d.db"])("%s is a path", (path) =>
  expect(isUrl(path)).toBe(false),
);

test("MYSQL_PWD counts where the address has no password", () => {
  vi.stubEnv("MYSQL_PWD", "variable");
  expect(["app", "app:own"].map((account) => mariadb(`mysql://${account}@db/shop`).password)).toEqual([
    "variable",
    "own",
  ]);
});

test.each<readonly [string, readonly string[]]>([
  ["charset=latin1&timezone=local", []],
  ["charset=utf8mb4_bin", ["SET NAMES utf8mb4 COLLATE 'utf8mb4_bin'"]],
  ["collation=utf8mb4_bin", ["SET NAMES utf8mb4 COLLATE 'utf8mb4_bin'"]],
  ["time_zone='Europe/Berlin'", ["SET time_zone = 'Europe/Berlin'"]],
  ...["NZ", "Zulu", "Etc/UTC"].map((zone) => [`time_zone=${zone}`, [`SET time_zone = '${zone}'`]] as const),
  ["init_command=DO 1&sessionVariables=a=1&sql_mode=ANSI", ["SET sql_mode = 'ANSI'", "SET a=1", "DO 1"]],
])("MariaDB: %s sets each session up with %j", (query, setUp) => {
  expect(mariadb(`mysql://db/shop?${query}`).setUp).toEqual(setUp);
});
