// Runs `nemcon certificates` with these arguments, and writes each certificate into the Secret RELEASE-NAME-tls.
// The first run makes the authority, and each later run renews all certificates under it.
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";

const FOLDER = "/data/certs";
const { RELEASE, KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
const ofAccount = (name) => readFileSync(`/var/run/secrets/kubernetes.io/serviceaccount/${name}`, "utf8");
const origin = `https://${host.includes(":") ? `[${host}]` : host}:${port}`;
const encoded = (file) => readFileSync(`${FOLDER}/${file}`, "base64");

async function secret(name, patch) {
  const url = `${origin}/api/v1/namespaces/${ofAccount("namespace")}/secrets/${RELEASE}-${name}-tls`;
  const headers = { Authorization: `Bearer ${ofAccount("token")}`, "Content-Type": "application/merge-patch+json" };
  const response = await fetch(url, { headers, ...(patch && { method: "PATCH", body: JSON.stringify(patch) }) });
  if (!response.ok) throw new Error(`Kubernetes answered ${response.status} for ${url}: ${await response.text()}`);
  return response.json();
}

function dataOf(name) {
  return { "tls.crt": encoded(`${name}.pem`), "tls.key": encoded(`${name}.key`), "ca.crt": encoded("authority.pem") };
}

const { data, metadata } = await secret("authority");
mkdirSync(FOLDER, { recursive: true });
if (data !== undefined) {
  writeFileSync(`${FOLDER}/authority.pem`, data["tls.crt"], "base64");
  writeFileSync(`${FOLDER}/authority.key`, data["tls.key"], { encoding: "base64", mode: 0o600 });
}
execFileSync("nemcon", ["certificates", "--directory", FOLDER, ...process.argv.slice(1)], { stdio: "inherit" });
// Of two first runs at once, the second fails here, and its next attempt finds the authority.
if (data === undefined)
  await secret("authority", { metadata: { resourceVersion: metadata.resourceVersion }, data: dataOf("authority") });
for (const file of readdirSync(FOLDER)) {
  const [, name] = /^(.*)\.key$/.exec(file) ?? [];
  if (name !== undefined && name !== "authority") await secret(name, { data: dataOf(name) });
}
