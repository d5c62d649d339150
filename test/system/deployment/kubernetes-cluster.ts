/** Does for manifests what a cluster would: Secrets, volumes, variables, probes and Services, around processes on loopback. */

import assert from "node:assert";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import type { IDeployment, IStatefulSet } from "kubernetes-models/apps/v1";
import type { IPodDisruptionBudget } from "kubernetes-models/policy/v1";
import type { IContainer, IProbe, IService } from "kubernetes-models/v1";
import { freePorts } from "../../../runtime/process/ports.ts";
import { Containers, withStandIns, type Running, type Variables } from "./containers.ts";

export type Workload = IDeployment | IStatefulSet;
export type Manifest = Workload | IService | IPodDisruptionBudget;

export interface Pod {
  readonly name: string;
  readonly workload: Workload;
  readonly ip: string;
  /** Stands for the port of its server. */
  readonly port: number;
  /** What stands for the ports of the probes and of a sidecar's application. */
  readonly others: Readonly<Record<number, number>>;
  readonly running: Map<IContainer, Running>;
  isReady: boolean;
}

export const ZONE = "zone-a";

export const isWorkload = (manifest: Manifest): manifest is Workload =>
  manifest.kind === "Deployment" || manifest.kind === "StatefulSet";

export function containersOf({ spec }: Workload): IContainer[] {
  const { initContainers = [], containers = [] } = spec?.template.spec ?? {};
  return [...initContainers, ...containers];
}

export function selects(selector: Variables, { spec }: Workload): boolean {
  return Object.entries(selector).every(([key, value]) => spec?.template.metadata?.labels?.[key] === value);
}

const portOf = (workload: Workload) => containersOf(workload).flatMap(({ ports = [] }) => ports)[0]!;

export class KubernetesCluster extends Containers {
  readonly pods: Pod[] = [];
  /** What stands for the names of Services, with and without their ports. */
  readonly addresses: Record<string, string> = {};

  /** Gives pods and Services their addresses. Servers listen on 127.0.0.1, where their probes look for them. */
  async schedule(manifests: readonly Manifest[]): Promise<void> {
    let hosts = 1;
    for (const workload of manifests.filter(isWorkload))
      for (const [index, port] of (await freePorts(workload.spec!.replicas!)).entries()) {
        const [name, ip] = [`${workload.metadata?.name}-${index}`, `127.0.0.${++hosts}`];
        const [probes = 0, local = 0] = await freePorts(2);
        this.pods.push({
          name,
          workload,
          ip,
          port,
          others: { 7409: probes, 7400: local },
          running: new Map(),
          isReady: false,
        });
        await this.forward(ip, port, () => [port]);
      }
    for (const { metadata, spec } of manifests.filter((each) => each.kind === "Service")) {
      const name = `${metadata?.name}.${metadata?.namespace}.svc`;
      const { port, targetPort } = spec!.ports![0]!;
      const pods = this.pods.filter((pod) => selects(spec!.selector!, pod.workload));
      for (const { workload } of pods) assert.equal(portOf(workload).name, targetPort);
      if (spec?.clusterIP === "None") {
        for (const { name: host, workload, ip, port } of pods) {
          assert.equal((workload as IStatefulSet).spec?.serviceName, metadata?.name);
          this.addresses[`${host}.${name}:${portOf(workload).containerPort}`] = `${ip}:${port}`;
        }
        continue;
      }
      const [ip, [own = 0]] = [`127.0.0.${++hosts}`, await freePorts(1)];
      Object.assign(this.addresses, { [name]: ip, [`${name}:${port}`]: `${ip}:${own}` });
      await this.forward(ip, own, () => pods.filter((pod) => pod.isReady).map((pod) => pod.port));
    }
  }

  /** Runs the commands in a file's first comment. Of those of kubectl, only `create secret` does anything. */
  async follow(file: string, variables: Variables): Promise<void> {
    const commands = [...readFileSync(file, "utf8").matchAll(/^# {3}(.*)$/gm)].map(([, line]) => line).join("\n");
    const standIns = { ...this.addresses, "../../": `${dirname(file)}/../../` };
    const script = `kubectl() { echo "kubectl $*"; }\n${withStandIns(commands, standIns)}`;
    const options = { cwd: this.directory, env: { ...this.variables, ...variables } };
    const { stdout } = await promisify(execFile)("sh", ["-ec", script], options);
    for (const [, name = "", flags = ""] of stdout.matchAll(/^kubectl .*create secret generic (\S+) (.*)$/gm))
      for (const [, kind, key, value = ""] of flags.matchAll(/--from-(file|literal)=(?:([\w.]+)=)?(\S+)/g)) {
        const content = kind === "file" ? readFileSync(join(this.directory, value)) : value;
        writeFileSync(join(this.folder("secrets", name), key ?? basename(value)), content);
      }
  }

  /** Starts each container when the one before has passed its startup probe, and waits until all are ready. */
  async run(pod: Pod): Promise<void> {
    for (const container of containersOf(pod.workload)) {
      pod.running.set(container, this.startContainer(pod, container));
      await this.until(`${pod.name} starts`, () => this.passes(pod, "startupProbe"));
    }
    const [server] = pod.running.values();
    await this.untilReady(server!, () => this.passes(pod, "readinessProbe"));
    pod.isReady = true;
  }

  async lose(pod: Pod): Promise<void> {
    pod.isReady = false;
    await Promise.all([...pod.running.values()].map((each) => this.kill(each)));
  }

  async passes(pod: Pod, kind: "startupProbe" | "livenessProbe" | "readinessProbe"): Promise<boolean> {
    const passes = ({ httpGet }: IProbe, { ports = [] }: IContainer): Promise<boolean> => {
      const { containerPort } = ports.find(({ name }) => name === httpGet?.port)!;
      return fetch(`http://127.0.0.1:${pod.others[containerPort] ?? pod.port}${httpGet?.path}`).then(
        ({ ok }) => ok,
        () => false,
      );
    };
    for (const container of pod.running.keys())
      if (container[kind] !== undefined && !(await passes(container[kind], container))) return false;
    return true;
  }

  private startContainer(pod: Pod, container: IContainer): Running {
    const { command = ["nemcon"], args = [], env = [], volumeMounts = [] } = container;
    const fields: Variables = {
      "metadata.name": pod.name,
      "status.podIP": pod.ip,
      "metadata.labels['topology.kubernetes.io/zone']": ZONE,
    };
    const variables: Record<string, string> = {};
    const expand = (text: string): string =>
      text.replace(/\$\((\w+)\)/g, (all, name: string) => variables[name] ?? all);
    for (const { name, value, valueFrom: { fieldRef, secretKeyRef: secret } = {} } of env) {
      if (secret !== undefined)
        variables[name] = readFileSync(join(this.folder("secrets", secret.name!), secret.key), "utf8");
      else variables[name] = fieldRef === undefined ? expand(value!) : fields[fieldRef.fieldPath]!;
    }
    const mounts = volumeMounts.map(({ name, mountPath }) => {
      const secret = pod.workload.spec?.template.spec?.volumes?.find((each) => each.name === name)?.secret?.secretName;
      return [
        `${mountPath}/`,
        `${secret === undefined ? this.folder(pod.name, name) : this.folder("secrets", secret)}/`,
      ] as const;
    });
    const { containerPort } = portOf(pod.workload);
    const standIns = {
      ...this.addresses,
      ...Object.fromEntries(mounts),
      [`0.0.0.0:${containerPort}`]: `127.0.0.1:${pod.port}`,
      [`${pod.ip}:${containerPort}`]: `${pod.ip}:${pod.port}`,
      "0.0.0.0:7409": `127.0.0.1:${pod.others[7409]}`,
      "127.0.0.1:7400": `127.0.0.1:${pod.others[7400]}`,
    };
    const words = [...command, ...args].map(expand);
    return this.start(`${pod.name}-${container.name}`, { command: words, variables, standIns });
  }
}
