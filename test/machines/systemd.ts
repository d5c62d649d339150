/** For `bash .ci/run systemd`, in a private machine: follows the first lines of each unit, and then makes it fail. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { before, test } from "node:test";
import { setTimeout } from "node:timers/promises";

const DEPLOY = "/usr/local/lib/node_modules/nemcon/deploy";
/** systemd's scale ends at 10, and this limit is in its tenths. */
const MOST_EXPOSURE = 20;

function attempt(commands: string): { readonly works: boolean; readonly printed: string } {
  const { status, stdout, stderr } = spawnSync("bash", ["-ec", commands], { encoding: "utf8" });
  return { works: status === 0, printed: (stdout + stderr).trim() };
}

function run(commands: string): string {
  const { works, printed } = attempt(commands);
  assert(works, `${commands}\n${printed}\n${works ? "" : attempt("journalctl --lines 30").printed}`);
  return printed;
}

async function until(commands: string): Promise<void> {
  for (let left = 600; left > 0 && !attempt(commands).works; left -= 1) await setTimeout(200);
  run(commands);
}

/** The package is installed already, and the user is made once. */
function follow(unit: string, edit: (text: string) => string = (text) => text): void {
  const text = edit(readFileSync(`${DEPLOY}/${unit}.service`, "utf8"));
  writeFileSync(`${unit}.service`, text);
  const lines = [...text.matchAll(/^# {3}(?!npm )(.*)/gm)].map(([, line = ""]) => line);
  run(lines.join("\n").replace(/^useradd/m, "id nemcon 2>/dev/null || useradd"));
}

async function checkUnit(unit: string, key: string, participant: string): Promise<void> {
  const tls = "--cacert certs/authority.pem --cert certs/admin.pem --key certs/admin.key";
  const body = JSON.stringify({ branches: [{ participant, operations: [{ sql: "INSERT INTO t VALUES (1)" }] }] });
  const commits = `curl --silent ${tls} https://127.0.0.1:7410/v1/transactions --json '${body}' | grep '"committed"'`;
  const has = (property: string, value: string) => `[ $(systemctl show --value -p ${property} ${unit}) = ${value} ]`;
  // The start has returned, so there is nothing to wait for.
  run(`curl --silent --fail ${tls} https://127.0.0.1:7410/readyz`);
  await until(commits);
  run(`systemctl kill --signal KILL ${unit}`);
  await until(`${has("NRestarts", "1")} && ${has("SubState", "running")} && ${commits}`);
  run(`systemctl stop ${unit} && ${has("Result", "success")}`);
  assert.doesNotMatch(run(`journalctl --unit ${unit} --priority warning`), /"level":"info"/);
  assert.match(run(`journalctl --unit ${unit} --output cat`), /^\{"level":"info"/m);

  run(`mv /var/lib/nemcon/certs/${key} ${key}`);
  assert.equal(attempt(`systemctl restart ${unit}`).works, false);
  run(`${has("ExecMainStatus", "78")} && ${has("ActiveState", "failed")}`);
  await until(`journalctl --unit ${unit} --priority err | grep 'CONFIG_INVALID.*${key}'`);
  run(`mv ${key} /var/lib/nemcon/certs/; systemd-analyze verify --man=no /etc/systemd/system/${unit}.service`);
  process.stdout.write(
    `${run(`systemd-analyze security --threshold ${MOST_EXPOSURE} ${unit} > report; tail -n 1 report`).trim()}\n`,
  );
}

function enter(folder: string): void {
  mkdirSync(folder);
  process.chdir(folder);
}

before(async () => {
  await until("systemctl is-active systemd-journald");
  run("cp -a --remove-destination /share/prefix/. /usr/local/");
});

await test("nemcon-serve.service", async () => {
  enter("/root/serve");
  run(`bash /repository/test/machines/postgres.sh start; install -m 600 /dev/null pgpass
    for name in orders stock journal; do
      echo "*:*:*:$name:secret" >> pgpass
      psql -q postgres://postgres:secret@127.0.0.1 -c "CREATE ROLE $name LOGIN PASSWORD 'secret'" -c "CREATE DATABASE $name OWNER $name"
    done
    psql -q postgres://orders:secret@127.0.0.1/orders -c "CREATE TABLE t (n int)"
    nemcon certificates --directory certs --serve orders,stock --hosts 127.0.0.1 --callers admin`);
  follow("nemcon-serve", (text) =>
    text.replace("db.example.com", "localhost").replace("10.0.0.1", "127.0.0.1").replace("verify-full", "disable"),
  );
  await checkUnit("nemcon-serve", "serve.key", "orders");

  run("systemctl start nemcon-serve; bash /repository/test/machines/postgres.sh stop");
  await until(`journalctl --unit nemcon-serve --priority warning | grep '"level":"\\(warn\\|error\\)".*not available'`);
  run("systemctl disable --now nemcon-serve; rm -r /var/lib/nemcon");
});

await test("nemcon.service", async () => {
  enter("/root/machine");
  const machine = { address: "127.0.0.1:7410", participants: { shop: "shop.db" } };
  writeFileSync("cluster.yaml", JSON.stringify({ tls: "certs", machines: { machine } }));
  run(`nemcon certificates --config cluster.yaml --callers admin; cp certs/{authority.pem,machine.*} .
    mkdir /var/lib/nemcon; sqlite3 /var/lib/nemcon/shop.db "CREATE TABLE t (n)"`);
  follow("nemcon");
  await checkUnit("nemcon", "machine.key", "shop");
});
