/** The manifests in deploy/kubernetes are valid, and their commands and probes work. No Kubernetes takes part. */

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { condaPrograms } from "../../support/conda.ts";
import { inCi } from "../../support/counts.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { deploy, hasManyLoopbacks } from "./containers.ts";
import { containersOf, isWorkload, KubernetesCluster, selects, ZONE, type Manifest } from "./kubernetes-cluster.ts";
import { schemaFaults } from "./kubernetes-schemas.ts";

const programs = condaPrograms("kustomize");
const base = join(deploy, "kubernetes");

function build({ hasAcceptors = false, folder = "." }): Manifest[] {
  if (programs === null) throw new Error("kustomize is not installed. bash .ci/run installs it.");
  const copy = mkdtempSync(join(tmpdir(), "nemcon-kustomize-"));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  cpSync(base, copy, { recursive: true });
  const file = join(copy, "kustomization.yaml");
  if (hasAcceptors) writeFileSync(file, readFileSync(file, "utf8").replace("# components:", "components:"));
  const built = execFileSync(join(programs, "kustomize"), ["build", join(copy, folder)], { encoding: "utf8" });
  return parseAllDocuments(built).map((document) => document.toJS() as Manifest);
}

test("the check of schemas finds a wrong type and an unknown field", () => {
  const service = { apiVersion: "v1", kind: "Service", spec: { ports: [{ port: "one", targetport: 1 }] } };
  expect(schemaFaults(service)).toEqual(["/spec/ports/0/port: type", "/spec/ports/0/targetport: unknown"]);
});

describe.skipIf(programs === null && !inCi)("what kustomize builds", () => {
  test.each([false, true])("fits the schemas of Kubernetes; with acceptors: %s", (hasAcceptors) => {
    const manifests = build({ hasAcceptors });
    expect(manifests.filter(isWorkload)).toHaveLength(hasAcceptors ? 3 : 2);
    expect(manifests.flatMap(schemaFaults)).toEqual([]);
  });

  test("fits the schemas of Kubernetes for the enlisted services", () => {
    const manifests = build({ folder: "services" });
    expect(manifests.filter(isWorkload)).toHaveLength(3);
    expect(manifests.flatMap(schemaFaults)).toEqual([]);
  });

  test.each([".", "services"])(
    "%s has no root, no writable image, and a budget and zones for each workload",
    (folder) => {
      const manifests = build({ hasAcceptors: true, folder });
      const budgets = manifests.filter((each) => each.kind === "PodDisruptionBudget");
      for (const workload of manifests.filter(isWorkload)) {
        const { selector, template } = workload.spec!;
        expect(selects(selector.matchLabels!, workload)).toBe(true);
        expect(budgets.filter(({ spec }) => selects(spec!.selector!.matchLabels!, workload))).toHaveLength(1);
        expect(template.spec?.topologySpreadConstraints).toContainEqual(
          expect.objectContaining({ topologyKey: "topology.kubernetes.io/zone", labelSelector: selector }),
        );
        expect(template.spec?.securityContext).toMatchObject({ runAsNonRoot: true });
        for (const each of containersOf(workload)) expect(each.securityContext?.readOnlyRootFilesystem).toBe(true);
        for (const each of template.spec?.initContainers ?? []) expect(each.restartPolicy).toBe("Always");
      }
    },
  );

  test.skipIf(isMissing("postgres") || !hasManyLoopbacks)(
    "commits orders, also after the loss of pods, which its probes notice",
    async () => {
      const postgres = await startServer("postgres");
      onTestFinished(() => postgres.close());
      await postgres.sql("", "CREATE DATABASE journal", "CREATE DATABASE orders");
      const cluster = new KubernetesCluster();
      await cluster.schedule(build({ hasAcceptors: true }));
      const urls = { JOURNAL_URL: postgres.urlOf("journal"), ORDERS_URL: postgres.urlOf("orders") };
      for (const folder of [".", "acceptors"]) await cluster.follow(join(base, folder, "kustomization.yaml"), urls);
      const pod = (name: string) => cluster.pods.find((each) => each.name === name)!;
      // Last, so that orders-0 has the active participant.
      const standby = pod("orders-1");
      await Promise.all(cluster.pods.filter((each) => each !== standby).map((each) => cluster.run(each)));
      await cluster.run(standby);
      for (const each of cluster.pods) expect(await cluster.passes(each, "livenessProbe"), each.name).toBe(true);

      const application = [...standby.running.values()].at(-1)!;
      const orders = [await cluster.nextOrder(application)];
      const { ip, port } = pod("coordinators-0");
      const [sidecar] = standby.running.values();
      const list = "nemcon members --coordinator coordinators.nemcon.svc:7410 --json > members";
      expect(await sidecar!.exec(["sh", "-c", list])).toBe(true);
      const members: unknown = JSON.parse(readFileSync(join(cluster.folder(sidecar!.name), "members"), "utf8"));
      expect(members).toMatchObject({
        members: expect.arrayContaining([expect.objectContaining({ address: `${ip}:${port}`, zone: ZONE })]),
        peers: expect.arrayContaining(
          [0, 1, 2].map((number) => expect.objectContaining({ name: `acceptor-${number}`, up: true })),
        ),
      });

      // The reason for the port of the probes, which tells nothing else.
      expect((await fetch(`http://127.0.0.1:${standby.others[7409]}/metrics`)).status).toBe(404);
      const asKubelet = get({ host: ip, port, path: "/readyz", rejectUnauthorized: false });
      await expect(once(asKubelet, "response")).rejects.toThrow(/certificate required|socket hang up|ECONNRESET/);

      await Promise.all(["coordinators-0", "orders-0", "acceptor-0"].map((name) => cluster.lose(pod(name))));
      for (const probe of ["livenessProbe", "readinessProbe"] as const)
        expect(await cluster.passes(pod("coordinators-0"), probe)).toBe(false);
      // The first one may have been under way before the loss.
      orders.push(await cluster.nextOrder(application), await cluster.nextOrder(application));
      await cluster.until("the orders are in the table", async () => {
        const stored = (await postgres.sql("orders", "SELECT id FROM orders")).flat();
        return orders.every((id) => stored.includes(id));
      });

      await postgres.kill();
      const coordinator = pod("coordinators-1");
      await cluster.until("it is not ready", async () => !(await cluster.passes(coordinator, "readinessProbe")));
      expect(await cluster.passes(coordinator, "livenessProbe")).toBe(true);
    },
  );
});
