/** One file describes a cluster: what runs where, and who connects to whom. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { loadCluster, type MachineNode } from "../../../../runtime/host/config/index.ts";
import { clusterExample } from "./pages.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-cluster-"));
const file = join(directory, "cluster.yaml");
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** The configurations of a machine's nodes, by name. */
function nodesOf(name: string, text: string): Readonly<Record<string, MachineNode["config"]>> {
  writeFileSync(file, text);
  const { machines, nodesOf: configurations } = loadCluster(file);
  const machine = machines.find((each) => each.name === name);
  if (machine === undefined) throw new Error(`no machine ${name}`);
  return Object.fromEntries(configurations(machine).map(({ config }) => [config.node, config]));
}

function refusalOf(text: string): string {
  writeFileSync(file, text);
  try {
    const { machines, nodesOf: configurations } = loadCluster(file);
    machines.forEach(configurations);
  } catch (thrown) {
    return String(thrown).replaceAll(`${directory}/`, "");
  }
  return "none";
}

test("of three machines each has a coordinator, an acceptor and its participants, which know each other", () => {
  const nodes = nodesOf("m2", clusterExample);
  expect(Object.keys(nodes)).toEqual(["coordinator-m2", "stock", "acceptor-m2"]);
  const shared = {
    cluster: "shop",
    listen: "10.0.0.2:7410",
    host: "m2",
    tls: {
      certificate: join(directory, "certs/m2.pem"),
      key: join(directory, "certs/m2.key"),
      authority: join(directory, "certs/authority.pem"),
    },
  };
  expect(nodes["coordinator-m2"]).toMatchObject({
    ...shared,
    directory: join(directory, "data/coordinator-m2"),
    acceptors: ["acceptor-m1@10.0.0.1:7410", "acceptor-m2@10.0.0.2:7410", "acceptor-m3@10.0.0.3:7410"],
  });
  expect(nodes["stock"]).toMatchObject({
    ...shared,
    database: join(directory, "stock.db"),
    coordinators: ["10.0.0.1:7410", "10.0.0.2:7410", "10.0.0.3:7410"],
  });
  expect(nodes["acceptor-m2"]).toMatchObject({ ...shared, directory: join(directory, "data/acceptor-m2") });
});

test("fewer than three machines have no acceptors, and of more the first three have one", () => {
  const machines = (count: number): string =>
    `machines:\n${Array.from({ length: count }, (_, at) => `  m${at + 1}: { address: "127.0.0.${at + 1}:7410" }\n`).join("")}`;
  expect(nodesOf("m1", machines(2))).toMatchObject({ "coordinator-m1": { acceptors: [] } });
  expect(Object.keys(nodesOf("m3", machines(4)))).toEqual(["coordinator-m3", "acceptor-m3"]);
  expect(Object.keys(nodesOf("m4", machines(4)))).toEqual(["coordinator-m4"]);
  expect(Object.keys(nodesOf("m4", `${machines(4)}coordinators: [m1]\nacceptors: [m4]\n`))).toEqual(["acceptor-m4"]);
});

test("settings are those of all nodes, of a role's, and of a participant, and the last of them counts", () => {
  const nodes = nodesOf(
    "m1",
    `log: { level: warn }
links: { pingMs: 1000 }
coordinator: { times: { voteMs: 3000 } }
participant: { times: { lockWaitMs: 10, idleMs: 7 }, log: { level: error } }
machines:
  m1:
    address: m1.example.org:7410
    listen: 127.0.0.1:7410
    participants:
      stock: stock.db
      payments: { database: /srv/payments.db, operations: payments.yaml, times: { lockWaitMs: 20 } }
`,
  );
  expect(nodes["coordinator-m1"]).toMatchObject({
    listen: "127.0.0.1:7410",
    times: { voteMs: 3000, idleMs: 60_000 },
    log: { level: "warn" },
    links: { pingMs: 1000, pingTimeoutMs: 3000 },
  });
  expect(nodes["stock"]).toMatchObject({ times: { lockWaitMs: 10, idleMs: 7 }, log: { level: "error" } });
  expect(nodes["payments"]).toMatchObject({
    coordinators: ["m1.example.org:7410"],
    database: "/srv/payments.db",
    operations: join(directory, "payments.yaml"),
    times: { lockWaitMs: 20, idleMs: 7 },
  });
});

test("the file of callers counts for all nodes, and a participant may have its own", () => {
  const text = `callers: callers.yaml
machines:
  m1: { address: "127.0.0.1:7410", participants: { a: a.db, b: { database: b.db, callers: b.yaml } } }
acceptors: [m1]
`;
  const files = Object.entries(nodesOf("m1", text)).map(([name, { callers }]) => [name, callers]);
  const common = join(directory, "callers.yaml");
  expect(Object.fromEntries(files)).toEqual({
    "coordinator-m1": common,
    a: common,
    b: join(directory, "b.yaml"),
    "acceptor-m1": common,
  });
});

test("each fault is told with its place", () => {
  expect(
    refusalOf(`cluster: 7
machine: {}
machines:
  m1: { adress: 127.0.0.1:7410 }
  m2: { address: 127.0.0.1, participants: { stock: 5, payments: { database: a.db, sqll: refused } } }
coordinator: { times: { voteMs: soon } }
`),
  ).toMatchInlineSnapshot(`
    "NemconError: cluster.yaml has 8 faults:
      cluster.yaml:1:1: cluster: expected a name: a letter, then up to 62 letters, digits, "_" or "-", got 7
      cluster.yaml:4:3: machines.m1.address: expected an address: host:port, like 127.0.0.1:7410, got nothing
      cluster.yaml:4:9: machines.m1.adress: unknown key; did you mean address?
      cluster.yaml:5:9: machines.m2.address: expected an address: host:port, like 127.0.0.1:7410, got "127.0.0.1"
      cluster.yaml:5:45: machines.m2.participants.stock: expected a path, or an address like postgres://user@host/name, mariadb://user@host/name, http://host/path or grpc://host:port, got 5
      cluster.yaml:5:83: machines.m2.participants.payments.sqll: unknown key; did you mean sql?
      cluster.yaml:6:25: coordinator.times.voteMs: expected a whole number of milliseconds from 1 to 2073600000, got "soon"; the units are ms, s, m, h and d
      cluster.yaml:2:1: machine: unknown key; did you mean machines?
    Every key is in docs/reference/configuration.md."
  `);
  expect(
    refusalOf(`machines: { m1: { address: 127.0.0.1:1, participant: { stock: a.db } } }
coordinator: { time: { voteMs: 5 }, times: { votesMs: 5 } }
`),
    "only keys of the same group are suggested",
  ).toMatchInlineSnapshot(`
    "NemconError: cluster.yaml has 3 faults:
      cluster.yaml:1:41: machines.m1.participant: unknown key; did you mean participants?
      cluster.yaml:2:46: coordinator.times.votesMs: unknown key; did you mean voteMs?
      cluster.yaml:2:16: coordinator.time: unknown key; did you mean times?
    Every key is in docs/reference/configuration.md."
  `);
  const two = "machines: { m1: { address: 127.0.0.1:1 }, m2: { address: 127.0.0.1:1 } }\n";
  expect(refusalOf(`${two}acceptors: [m1, m3]\n`)).toMatchInlineSnapshot(`
    "NemconError: cluster.yaml has 3 faults:
      cluster.yaml:2:1: acceptors: there is no machine m3; there are m1, m2
      cluster.yaml:2:1: acceptors: expected 1, 3 or 5 machines, each once, or none; got 2
      cluster.yaml:1:49: machines.m2.address: m1 has this address, too
    Every key is in docs/reference/configuration.md."
  `);
  expect(
    refusalOf(`machines:
  m1: { address: 127.0.0.1:1, participants: { stock: a.db } }
  m2: { address: 127.0.0.1:2, participants: { stock: b.db } }
`),
  ).toMatchInlineSnapshot(`
    "NemconError: cluster.yaml has one fault:
      cluster.yaml:3:47: machines.m2.participants.stock: m1 has a node of this name, too
    Every key is in docs/reference/configuration.md."
  `);
  expect(refusalOf("machines: { m1: { address: 10.0.0.1:7410 } }")).toMatchInlineSnapshot(
    `"NemconError: listen is 10.0.0.1:7410, which other machines may reach, and nothing protects it. Give the node a certificate (tls), or listen on 127.0.0.1 or [::1]; names other than localhost do not count as loopback."`,
  );
});
