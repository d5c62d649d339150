/** What the Helm chart renders. `bash .ci/run kubernetes` installs it. */

import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { condaPrograms } from "../../support/conda.ts";
import { inCi } from "../../support/counts.ts";
import { deploy } from "../../support/deployment/containers.ts";
import { schemaFaults } from "./kubernetes-schemas.ts";

const programs = condaPrograms("kubernetes-helm");
const RULES = join(deploy, "../docs/prometheus-rules.yaml");
const NEEDED = "image=nemcon,databases.orders=orders-database,databases.stock=stock-database";
const ACCEPTORS = "acceptors.names={acceptor-a,acceptor-b,acceptor-c}";

const objectsIn = (text: string) => parseAllDocuments(text).flatMap((document) => document.toJS() ?? []);

function helm(...flags: string[]) {
  if (programs === null) throw new Error("Helm is not installed. bash .ci/run installs it.");
  const command = ["template", join(deploy, "chart"), "--name-template", "nemcon", "--namespace", "shop", ...flags];
  return spawnSync(join(programs, "helm"), command, { encoding: "utf8" });
}

/** @returns the objects of a kind */
function render(values = "replicas=2", ...flags: string[]) {
  const { stdout, stderr, status } = helm("--set", NEEDED, "--set", values, ...flags);
  expect(status, stderr).toBe(0);
  return (kind: string) => objectsIn(stdout).filter((each) => each.kind === kind);
}

describe.skipIf(programs === null && !inCi)("the chart", () => {
  test("fits the schemas, and has no root, no writable image, and a budget and zones for each workload", () => {
    const rendered = render(ACCEPTORS);
    const [budgets, workloads] = [
      rendered("PodDisruptionBudget"),
      [...rendered("StatefulSet"), ...rendered("Deployment")],
    ];
    expect([...budgets, ...workloads, ...rendered("Service")].flatMap(schemaFaults)).toEqual([]);
    expect(workloads).toHaveLength(2);
    for (const { selector, template } of workloads.map(({ spec }) => spec)) {
      expect(budgets.map(({ spec }) => spec.selector)).toContainEqual(selector);
      expect(template.spec).toMatchObject({
        securityContext: { runAsNonRoot: true },
        containers: [{ securityContext: { readOnlyRootFilesystem: true } }],
        topologySpreadConstraints: [{ topologyKey: "topology.kubernetes.io/zone", labelSelector: selector }, {}],
      });
    }
  });

  test("names each acceptor's pod to the servers and to a restore, and gives each a certificate", () => {
    const rendered = render(ACCEPTORS);
    const named = ["a", "b", "c"].map(
      (each, at) => `acceptor-${each}@nemcon-acceptors-${at}.nemcon-acceptors.shop.svc:7410`,
    );
    for (const kind of ["Deployment", "CronJob"])
      expect(JSON.stringify(rendered(kind))).toContain(`"--acceptors=${named.join()}"`);
    expect(rendered("Role")[0].rules[0].resourceNames).toContain("nemcon-acceptor-c-tls");
    const issued = render(`${ACCEPTORS},certificates.source=cert-manager,certificates.issuerRef.name=a`)("Certificate");
    expect(issued.at(-1).spec).toMatchObject({
      secretName: "nemcon-acceptor-c-tls",
      uris: ["role://nemcon/acceptor/acceptor-c"],
    });
    expect(render()("StatefulSet")).toEqual([]);
  });

  test.for([
    ["roll while their names stay", ",acceptors.running={acceptor-a,acceptor-b,acceptor-c}", "RollingUpdate"],
    ["go on while one is replaced", ",acceptors.running={acceptor-lost,acceptor-b,acceptor-c}", "OnDelete"],
    ["go on if it is not known which run", "", "OnDelete"],
  ])("lets the acceptors %s", ([, running, type]) => {
    expect(render(`${ACCEPTORS}${running}`)("StatefulSet")[0].spec.updateStrategy).toEqual({ type });
  });

  test.for([
    [`${NEEDED},${ACCEPTORS},acceptors.running={acceptor-x,acceptor-y,acceptor-c}`, /Keep most of the acceptors/],
    [`${NEEDED},acceptors.running={acceptor-a,acceptor-b,acceptor-c}`, /Keep most of the acceptors/],
    ["replicas=2", /image/],
    [`${NEEDED},replica=3`, /replica/],
    [`${NEEDED},databases.My_Shop=a`, /My_Shop/],
    [`${NEEDED},certificates.callers={authority}`, /callers/],
    [`${NEEDED},certificates.callers={acceptor-a}`, /callers/],
    [`${NEEDED},acceptors.names={acceptor-a,acceptor-b}`, /acceptors/],
    [`${NEEDED},certificates.source=secret`, /needs certificates\.(server|admin)Secret/],
    [`${NEEDED},certificates.source=cert-manager`, /needs certificates.issuerRef.name/],
    [`${NEEDED},monitoring.rules=docs/prometheus-rules.yaml`, /--set-file/],
  ] as const)("refuses %s", ([values, cause]) => {
    expect(helm("--set", values)).toMatchObject({ status: 1, stderr: expect.stringMatching(cause) });
  });

  test("runs a new Job for certificates exactly if their names change", () => {
    const jobOf = (values: string): string => render(values)("Job")[0].metadata.name;
    expect(jobOf("replicas=3")).toBe(jobOf("replicas=2"));
    expect(jobOf("databases.mail=mail-database")).not.toBe(jobOf("replicas=2"));
  });

  test("gives every container resources, as a quota demands", () => {
    const rendered = render("resources.limits.memory=1Gi");
    const jobs = [...rendered("Job"), ...rendered("CronJob").map(({ spec }) => spec.jobTemplate)];
    const pods = [...rendered("Pod"), ...[...rendered("Deployment"), ...jobs].map(({ spec }) => spec.template)];
    const resources = { requests: { cpu: "500m" }, limits: { memory: "1Gi" } };
    expect(pods.flatMap(({ spec }) => spec.containers)).toMatchObject(Array.from({ length: 5 }, () => ({ resources })));
  });

  test.for([40, 53])("has Jobs whose names Kubernetes admits, for a release's name of %i characters", (length) => {
    const namesOf = (last: string): string[] =>
      objectsIn(helm("--set", NEEDED, "--name-template", last.padStart(length, "a")).stdout)
        .filter(({ kind }) => kind.endsWith("Job"))
        .map(({ kind, metadata: { name } }) => (name.length <= (kind === "Job" ? 63 : 52) ? name : "too long"));
    expect(new Set([...namesOf("b"), ...namesOf("c")]).size).toBe(6);
  });

  test("asks cert-manager for the names and usages that servers and callers need", () => {
    const rendered = render(
      "certificates.source=cert-manager,certificates.issuerRef.name=a,certificates.hosts={10.0.0.1}",
    );
    expect([rendered("Job"), rendered("Secret")]).toEqual([[], []]);
    expect(rendered("Certificate").map(({ spec }) => spec)).toMatchObject([
      {
        secretName: "nemcon-serve-tls",
        usages: expect.arrayContaining(["server auth", "client auth"]),
        dnsNames: expect.arrayContaining(["nemcon.shop.svc"]),
        ipAddresses: ["127.0.0.1", "10.0.0.1"],
        uris: ["coordinator/coordinator", "participant/orders", "participant/stock"].map(
          (each) => `role://nemcon/${each}`,
        ),
      },
      { secretName: "nemcon-admin-tls", usages: ["digital signature", "client auth"] },
    ]);
  });

  test("gives the Prometheus operator the manual's rules, and the admin's certificate", () => {
    const values =
      "monitoring.podMonitor=true,certificates.source=secret,certificates.serverSecret=a,certificates.adminSecret=b";
    const rendered = render(values, "--set-file", `monitoring.rules=${RULES}`);
    expect(rendered("PrometheusRule")[0].spec).toEqual(parse(readFileSync(RULES, "utf8")));
    expect(rendered("PodMonitor")[0].spec.podMetricsEndpoints).toMatchObject([
      { tlsConfig: { serverName: "nemcon.shop.svc", keySecret: { name: "b" } } },
    ]);
  });

  test.for(["proxy", "services"])("has %s.yaml beside it, which fits the schemas of Kubernetes", (name) => {
    expect(objectsIn(readFileSync(join(deploy, `kubernetes/${name}.yaml`), "utf8")).flatMap(schemaFaults)).toEqual([]);
  });
});

test("the check of schemas finds a wrong type and an unknown field", () => {
  const service = { apiVersion: "v1", kind: "Service", spec: { ports: [{ port: "one", targetport: 1 }] } };
  expect(schemaFaults(service)).toEqual(["/spec/ports/0/port: type", "/spec/ports/0/targetport: unknown"]);
});
