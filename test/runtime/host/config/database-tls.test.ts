/** A database on another machine is not used without TLS unless its address, or the configuration, says so. */

import { afterEach, expect, test, vi } from "vitest";
import { loadConfig } from "../../../../runtime/host/config/index.ts";

afterEach(() => void vi.unstubAllEnvs());

const load = (flags: Record<string, string>) => () =>
  loadConfig("participant", {
    file: null,
    environment: {},
    flags: { node: "a", coordinators: "127.0.0.1:1", ...flags },
  });

test.for([
  ["postgres://app:hush@db/shop", "sslmode=disable"],
  ["postgres://app@127.0.0.1,db/shop", "sslmode=disable"],
  ["postgres://app@localhost/shop?hostaddr=192.0.2.1", "sslmode=disable"],
  ["host=db dbname=shop", "sslmode=disable"],
  ["mysql://app@db/shop", "ssl-mode=DISABLED"],
  ["app:hush@tcp(db:3306)/shop", "ssl-mode=DISABLED"],
] as const)("%s is refused, unless plaintext is allowed", ([database, remedy]) => {
  expect(load({ database })).toThrow(new RegExp(`^(?!.*hush).*${remedy}`));
  expect(load({ database, plaintext: "allowed" })).not.toThrow();
});

test.for([
  "postgres://app@db/shop?sslmode=verify-full",
  "postgres://app@db/shop?sslmode=disable",
  "postgres://app@[::1]/shop",
  "postgres://app@/shop?host=/run/postgresql",
  "mysql://app@db/shop?ssl-mode=DISABLED",
  "mysql://app@db/shop?socket=/run/mysqld/mysqld.sock",
  "mysql://app@localhost/shop",
])("%s is taken", (database) => expect(load({ database })).not.toThrow());

test("the rule covers a journal and PGHOST, and PGSSLMODE meets it", () => {
  const remote = [
    load({ database: "postgres://localhost/shop", journal: "postgres://db/journal" }),
    load({ database: "postgres:///shop" }),
  ];
  vi.stubEnv("PGHOST", "db");
  for (const each of remote) expect(each).toThrow("another machine, db");
  vi.stubEnv("PGSSLMODE", "verify-full");
  for (const each of remote) expect(each).not.toThrow();
});
