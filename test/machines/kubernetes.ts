/** For `bash .ci/run kubernetes`, in a private machine: follows the manual's page, with keyed orders during each event. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { before, test, type TestContext } from "node:test";
import { setTimeout } from "node:timers/promises";
import { createTables, ordersDuring, type Figures } from "./orders.ts";
import { attempt, run, until } from "./shell.ts";
import * as manual from "../support/manual/sections.ts";

const LOST_NODES = Number(process.argv[2] ?? 1);
const KUBECTL = "kubectl --namespace shop";
const SERVERS = "--selector app.kubernetes.io/name=nemcon";
/** The machine is small, and its PostgreSQL has no TLS at first. */
const SMALL = "--set resources.requests.cpu=100m,databaseSslMode=disable";
const UPGRADE = "helm upgrade nemcon deploy/chart --namespace shop --wait --reset-then-reuse-values";

process.chdir("/root");
Object.assign(process.env, {
  PATH: `/share/bin:/share/prefix/bin:${process.env["PATH"]}`,
  IMAGE: "registry.example.com/nemcon:1",
  DB: "192.0.2.1:5432",
  PG: "postgres://postgres:secret@192.0.2.1:5432",
});

const examples = [manual.kubernetes, manual.chart].flatMap(
  (file) => readFileSync(`/repository/${file}`, "utf8").match(/(?<=```sh\n)[^`]*/g) ?? [],
);
const untaken = new Set(examples);

function page(words: string): string {
  const example = examples.find((each) => each.includes(words)) ?? assert.fail(words);
  untaken.delete(example);
  return example;
}

/** Also waits until the old pods have gone. */
async function settled(name = "nemcon"): Promise<void> {
  await run(`${KUBECTL} rollout status deployment/${name} --timeout 5m`);
  await until(`! ${KUBECTL} get pods | grep Terminating`);
}

/** The pod that serves the participant orders. */
async function activePod(): Promise<string> {
  const members = await run(`${KUBECTL} exec deployment/nemcon -- nemcon members`);
  const [, address] = /^orders\S* .*?([\d.]+):7410/m.exec(members) ?? assert.fail(members);
  return run(
    `${KUBECTL} get pods ${SERVERS} --field-selector status.podIP=${address} -o jsonpath={.items[0].metadata.name}`,
  );
}

function report(context: TestContext, { orders, failures, longestGapMs }: Figures): readonly string[] {
  context.diagnostic(`${orders} orders, ${failures.length} failed at first, ${longestGapMs} ms without a commit`);
  return failures;
}

async function noOrderFails(name: string, event: () => Promise<unknown>, route?: "proxy"): Promise<void> {
  await test(`no order fails in ${name}`, async (context) => {
    assert.deepEqual(report(context, await ordersDuring(event, route)), []);
  });
}

before(async () => {
  await until("[ -e /run/ready ]");
  await run(`cp -r /repository/deploy .; bash /repository/test/machines/postgres.sh start
    ctr --namespace k8s.io images tag $IMAGE registry.example.com/nemcon:2`);
  await run(page("create namespace"));
  await run("kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted");
  await createTables();
});

await test("the chart installs, and its test commits", async () => {
  assert.match(await run(page("helm install").replace("--wait", `--wait ${SMALL}`)), /committed/);
  await run(`sed "s|image: nemcon|image: $IMAGE|" deploy/kubernetes/services.yaml | ${KUBECTL} apply -f -`);
  for (const name of ["orders", "stock"]) await settled(name);
  await until("curl --silent --fail orders.shop.svc:3000/readyz stock.shop.svc:3000/readyz");
});

await test("the operator's commands work, and a second release on the same journal is refused", async () => {
  assert.match(await run(page("get events")), /ok .*orders|orders[^]*ok/);
  assert.match(await run(page("nemcon tx list")), /committed/);
  const second = await attempt(page("helm install").replace("install nemcon", "install second"));
  assert.match(JSON.stringify(second), /The release nemcon uses the Secret journal-database already/);
});

await noOrderFails("an upgrade that adds a caller", async () => {
  await run(page("shop,billing"));
  await run(`${KUBECTL} get secret nemcon-billing-tls -o 'jsonpath={.data.tls\\.crt}' | grep .`);
});

await noOrderFails("an upgrade", async () => {
  await run(`IMAGE=registry.example.com/nemcon:2; ${page("helm upgrade")}`);
  await settled();
});

await noOrderFails("a rollback", async () => {
  await run(page("helm rollback"));
  await settled();
});

await noOrderFails("a renewal", async () => {
  const certificate = `${KUBECTL} get secret nemcon-serve-tls -o 'jsonpath={.data.tls\\.crt}' | base64 --decode`;
  const old = await run(certificate);
  await run(page("create job renewal"));
  assert.notEqual(await run(certificate), old);
  await until(
    `openssl s_client -connect nemcon.shop.svc:7410 </dev/null 2>/dev/null | grep -F -- "$(${certificate} | tail -n 3 | head -n 1)"`,
  );
});

await noOrderFails("an upgrade with a wrong Secret", async () => {
  const pods = (await run(`${KUBECTL} get pods ${SERVERS} -o name`)).split("\n");
  await run(`${KUBECTL} create secret generic mistyped --from-literal url=postgres://stock:wrong@$DB/stock`);
  assert.equal((await attempt(`${UPGRADE} --timeout 40s --set databases.stock=mistyped`)).works, false);
  assert.match(await run(`${KUBECTL} logs ${SERVERS} --tail 100`), /password authentication failed/);
  assert.doesNotMatch(await run(`${KUBECTL} get ${pods.join(" ")}`), /Terminating|0\/1/);
  await run(page("helm rollback"));
  await settled();
});

await noOrderFails("an upgrade that adds a database, and TLS to PostgreSQL", async () => {
  await run(`cd /var/lib/postgres
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db -addext subjectAltName=IP:192.0.2.1 -keyout server.key -out server.crt
    chown postgres server.*; psql $PG/postgres -c "ALTER SYSTEM SET ssl = on" -c "SELECT pg_reload_conf()"
    ${KUBECTL} create secret generic authority --from-file ca.crt=server.crt`);
  await run(page("create namespace").replace(/.*\n/, "").replace("orders stock journal", "mail"));
  await run(`${UPGRADE} --set databases.mail=mail-database,databaseAuthority.secret=authority`);
  await settled();
  assert.match(await run("helm test nemcon --namespace shop --logs"), /committed/);
  const encrypted =
    "SELECT DISTINCT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE usename IN ('mail', 'journal')";
  assert.equal(await run(`psql $PG/postgres -Atc "${encrypted}"`), "t");
});

await noOrderFails("the removal of that database", async () => {
  await run(page("databases.mail=null"));
  await settled();
  const retired = await run(page("operator retire"));
  const members = await run(`${KUBECTL} exec deployment/nemcon -- nemcon members`);
  for (const name of members.match(/^coordinator-\d+/gm) ?? assert.fail(members))
    assert.match(retired, RegExp(`At ${name}\\b.*mail is retired since`));
  assert.doesNotMatch(await run("helm test nemcon --namespace shop --logs"), /mail/);
});

await noOrderFails("an eviction", async () => {
  const pod = await activePod();
  const eviction = JSON.stringify({ apiVersion: "policy/v1", kind: "Eviction", metadata: { name: pod } });
  await run(`echo '${eviction}' | kubectl create --raw /api/v1/namespaces/shop/pods/${pod}/eviction -f -`);
  await settled();
});

/** The pod is frozen and its packets are dropped, and no kubelet says so. */
async function loseNode(): Promise<void> {
  const pod = await activePod();
  const id = await run(`${KUBECTL} get pod ${pod} -o jsonpath={.status.containerStatuses[0].containerID}`);
  const group = await run(`find /sys/fs/cgroup/freezer -type d -name ${id.replace(/.*\//, "")}`);
  const drops = ["input", "output"].map(
    (hook) => `add chain ip lost ${hook} { type filter hook ${hook} priority 0; policy drop; }`,
  );
  await run(`pkill -STOP --exact kubelet; echo FROZEN > ${group}/freezer.state
    nsenter --target $(head -n 1 ${group}/cgroup.procs) --net nft 'add table ip lost; ${drops.join("; ")}'`);
  await setTimeout(20_000);
  await run(`${KUBECTL} delete pod ${pod} --force --grace-period 0
    xargs kill -KILL < ${group}/cgroup.procs; echo THAWED > ${group}/freezer.state; pkill -CONT --exact kubelet`);
  await settled();
}

for (let trial = 1; trial <= LOST_NODES; trial += 1)
  await test(`orders go on after a lost node (${trial})`, async (context) => {
    report(context, await ordersDuring(loseNode));
  });

await test("an application behind the proxy starts", async () => {
  await run(page("proxy.yaml"));
  await settled("front");
  await until("curl --silent --fail front.shop.svc:8080/readyz");
});

await noOrderFails(
  "a rollout of that application",
  async () => {
    await run(`${KUBECTL} rollout restart deployment/front`);
    await settled("front");
  },
  "proxy",
);

/** A stopping pod finishes the commits that it has decided, so an orphan here has committed nowhere. The judge checks that. */
async function restore(): Promise<void> {
  await run(page("pg_restore"));
  await settled();
  await until("curl --silent --fail orders.shop.svc:3000/readyz stock.shop.svc:3000/readyz");
  const listed = await run(page("exec deployment/nemcon -- nemcon operator in-doubt"));
  for (const gid of listed.match(/(?<= orphaned .*)nc1:[^\s,]+/g) ?? []) {
    const database = await run(`psql $PG/postgres -Atc "SELECT database FROM pg_prepared_xacts WHERE gid = '${gid}'"`);
    if (database !== "") await run(`psql $PG/${database} -c "ROLLBACK PREPARED '${gid}'"`);
  }
}

await test("orders go on after the restore drill", async (context) => {
  await run(`${KUBECTL} delete deployment/front; pg_dump $PG/journal --format custom --file journal.dump`);
  // A restore forgets the keys that are newer than the backup.
  report(context, await ordersDuring(restore, "orders", false));
});

/** The cluster has no class that makes volumes. */
async function addVolumes(): Promise<void> {
  for (const name of ["one", "two", "three"]) {
    const spec = {
      capacity: { storage: "1Gi" },
      accessModes: ["ReadWriteOnce"],
      hostPath: { path: `/var/lib/${name}` },
    };
    const volume = { apiVersion: "v1", kind: "PersistentVolume", metadata: { name }, spec };
    await run(`install -d -o 1000 /var/lib/${name}; echo '${JSON.stringify(volume)}' | kubectl create -f -`);
  }
}

async function expectProtocol(protocol: string): Promise<void> {
  await settled();
  const submit = "nemcon tx submit --json --on orders 'SELECT 1' --on stock 'SELECT 1'";
  const { transaction } = JSON.parse(await run(`${KUBECTL} exec deployment/nemcon -- ${submit}`));
  assert.match(await run(`${KUBECTL} exec deployment/nemcon -- nemcon tx show ${transaction}`), RegExp(protocol));
}

await test("orders go on while acceptors are added", async (context) => {
  const events = async (): Promise<void> => {
    await addVolumes();
    await run(page("acceptor-c"));
    await expectProtocol("paxos-commit");
  };
  report(context, await ordersDuring(events));
});

await noOrderFails("the replacement of an acceptor that has lost its files", async () => {
  await run(`rm -r /var/lib/{one,two,three}/acceptor-c 2>/dev/null || true
    ${KUBECTL} delete pod nemcon-acceptors-2; ${page("acceptor-d")}`);
  await expectProtocol("paxos-commit");
  assert.match(await run(`${KUBECTL} exec deployment/nemcon -- nemcon members`), /acceptor-d/);
});

await test("orders go on after a restore beside acceptors, and without them again", async (context) => {
  await run("pg_dump $PG/journal --format custom --file journal.dump");
  const events = async (): Promise<void> => {
    await restore();
    await expectProtocol("paxos-commit");
    assert.match((await attempt(`${UPGRADE} --set-json 'acceptors.names=[]'`)).printed, /Keep most of the acceptors/);
    await run(page("protocol-default"));
    await settled();
    const inDoubt = `${KUBECTL} exec deployment/nemcon -- nemcon operator in-doubt`;
    await until(`${inDoubt} | grep "No transaction waits.*acceptor-d"`);
    await run(page("delete statefulset"));
    await expectProtocol("2pc");
  };
  report(context, await ordersDuring(events, "orders", false));
});

await test("the chart installs again over the same databases, with its user's certificates", async () => {
  await run(`helm uninstall nemcon --namespace shop --wait; ${page("own-$name")}`);
  const own = "--set certificates.source=secret,certificates.serverSecret=own-serve,certificates.adminSecret=own-admin";
  assert.match(await run(page("helm install").replace("--wait", `--wait ${SMALL} ${own}`)), /committed/);
});

await test("each example of the page has run", () => assert.deepEqual([...untaken], []));
