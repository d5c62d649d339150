/** Variables and units in configurations, and no secret in a message about one. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { loadCluster, loadConfig } from "../../../../runtime/host/config/index.ts";
import { bytesIn, millisecondsIn } from "../../../../runtime/base/text/index.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-variables-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));
const file = join(directory, "nemcon.yaml");

type Texts = Readonly<Record<string, string>>;

function participant(yaml: string, environment: Texts = {}, flags: Texts = {}) {
  writeFileSync(file, yaml);
  const usual = { node: "a", database: "a.db", coordinators: "127.0.0.1:1" };
  return loadConfig("participant", { file, environment, flags, usual });
}

function cluster(yaml: string, environment: Texts = {}) {
  writeFileSync(file, yaml);
  return loadCluster(file, environment);
}

test("a duration is a whole number of milliseconds, or none", () => {
  const texts = ["250", "250ms", "1.1s", "1m30s", "2 min", "7d", "0.5ms", "5M", "1m30", "s", "-1s", ""];
  expect(texts.map(millisecondsIn)).toEqual([
    250,
    250,
    1100,
    90_000,
    120_000,
    604_800_000,
    ...Array<null>(6).fill(null),
  ]);
});

test("a kilobyte has 1024 bytes", () => {
  const texts = ["7B", "1kB", "1.5 KiB", "32MB", "1Gi", "1,5MB", "MB"];
  expect(texts.map(bytesIn)).toEqual([7, 1024, 1536, 2 ** 25, 2 ** 30, null, null]);
});

test("a number may stand in quotes", () => {
  expect(participant('connections: "3"\ntimes: { idleMs: "5000" }')).toMatchObject({
    connections: 3,
    times: { idleMs: 5000 },
  });
});

test.for([
  ["node:\u00a0a\nconnections: 3", "1:6"],
  ["node:\u00a0a", "1:6"],
  ["node\u00a0: a", "1:5"],
  ["times:\n\u00a0 idleMs: 5000", "2:1"],
])("a no-break space in %j is named with its place", ([yaml, place]) => {
  expect(() => participant(yaml!)).toThrow(`nemcon.yaml:${place}: this is a no-break space`);
});

test("a no-break space within a value is kept", () => {
  expect(participant("directory: >-\n  a:\u00a0b").directory).toContain("a:\u00a0b");
});

test("units count in the file, the environment and flags", () => {
  const config = participant("times: { idleMs: 5s }", { NEMCON_WAL_EXTEND_BYTES: "1MB" }, { "times.stopMs": "1m" });
  expect([config.times.idleMs, config.wal.extendBytes, config.times.stopMs]).toEqual([5000, 2 ** 20, 60_000]);
});

test("a variable gives a text, a number or a list, and is not read as YAML", () => {
  const config = participant(
    "database: postgres://app:${NEMCON_SECRET}@localhost/shop\nconnections: ${N}\ncoordinators: ${ALL}\ntimes:\n  idleMs: ${IDLE:-2s}",
    { NEMCON_SECRET: "a: #${N}$&", N: "3", ALL: "127.0.0.1:1,127.0.0.1:2" },
  );
  expect(config).toMatchObject({
    database: "postgres://app:a: #${N}$&@localhost/shop",
    connections: 3,
    coordinators: ["127.0.0.1:1", "127.0.0.1:2"],
    times: { idleMs: 2000 },
  });
});

test("a variable that is empty gives way to its default, as in a shell", () => {
  const hosts = ["", "db"].map((HOST) => participant("host: ${HOST:-localhost}", { HOST }).host);
  expect(hosts).toEqual(["localhost", "db"]);
});

test("$${ is the text ${, and other dollar signs stay", () => {
  expect(participant("host: $${A} $A $$ ${1}").host).toBe("${A} $A $$ ${1}");
});

test("a variable that is not set is named, unless its value is replaced", () => {
  expect(() => participant("connections: ${N}")).toThrow(/one fault:\n.*:1:14: connections: the variable N is not set/);
  expect(participant("connections: ${N}", {}, { connections: "2" }).connections).toBe(2);
});

test("a machine needs the variables of its own participants, and not those of others", () => {
  const { nodesOf, machineOf } = cluster(
    `participant: { times: { lockWaitMs: 2s } }
machines:
  m1: { address: "127.0.0.1:1", participants: { a: { database: "\${A}", connections: "\${N}" } } }
  m2: { address: "127.0.0.1:2", participants: { b: "postgres://db:\${PORT}/b" } }`,
    { A: "postgres://localhost/a", N: "3" },
  );
  const config = { database: "postgres://localhost/a", connections: 3, times: { lockWaitMs: 2000 } };
  expect(nodesOf(machineOf("m1"))[1]).toMatchObject({ config });
  expect(() => nodesOf(machineOf("m2"))).toThrow("machines.m2.participants.b: the variable PORT is not set");
  expect(() => cluster("cluster: ${NAME}")).toThrow("the variable NAME is not set");
});

test.each([
  "oracle://app:s3cret@db/shop",
  "oracle://s3cret@db/shop",
  "oracle://app:s3cret=s3cret@db/shop",
  "oracle://db/shop?code=s3cret@s3cret",
  "Server=db;Password=s3cret;",
  "{ host: db, password: s3cret }",
  '["postgres://app:s3cret@db/shop"]',
  "${ADDRESS}",
])("no message about %s has the secret", (value) => {
  const environment = { ADDRESS: "oracle://s3cret" };
  const withoutSecret = /^(?!.*s3cret).*fault/s;
  expect(() => participant(`database: ${value}`, environment)).toThrow(withoutSecret);
  const yaml = `machines:\n  m1:\n    address: 127.0.0.1:1\n    participants:\n      a: ${value}`;
  expect(() => cluster(yaml, environment)).toThrow(withoutSecret);
});
