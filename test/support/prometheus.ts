/** The alert rules and the dashboard that are shipped, and a real Prometheus that evaluates them in less time. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parse, stringify } from "yaml";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { debianProgram } from "./debian.ts";

export interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly annotations: { readonly summary: string; readonly runbook_url: string };
}

export const rulesFile = fileURLToPath(new URL("../../docs/prometheus-rules.yaml", import.meta.url));

export function shippedRules(): Rule[] {
  const { groups } = parse(readFileSync(rulesFile, "utf8")) as { groups: { rules: Rule[] }[] };
  return groups.flatMap(({ rules }) => rules);
}

/** The dashboard's queries, with Grafana's variables set to all servers and to this interval. */
export function panelQueries(rateInterval: string): { readonly expr: string; readonly legendFormat: string }[] {
  const text = readFileSync(new URL("../../docs/grafana-dashboard.json", import.meta.url), "utf8");
  const set = text.replaceAll("$__rate_interval", rateInterval).replaceAll("$instance", ".*");
  const { panels } = JSON.parse(set) as { panels: { targets?: { expr: string; legendFormat: string }[] }[] };
  return panels.flatMap(({ targets = [] }) => targets);
}

/** The rule file with every number of minutes, and every bound on a metric in seconds, in a shorter time. */
function scaledRules(minuteMs: number): string {
  return readFileSync(rulesFile, "utf8")
    .replaceAll(/\b(\d+)m\b/g, (_, minutes: string) => `${Number(minutes) * minuteMs}ms`)
    .replaceAll(/(?<=_seconds > )\d+/g, (seconds) => String((Number(seconds) * minuteMs) / 60_000));
}

export type Labels = Readonly<Record<string, string>>;

export interface Prometheus {
  /** The labels of each series that the query returns; none while Prometheus starts. @throws if it refuses the query */
  query(expr: string): Promise<Labels[]>;
  /** The labels and annotations of each alert that fires. */
  firing(): Promise<Labels[]>;
  close(): Promise<void>;
}

/** @param minuteMs how long a minute of the rules takes; the targets are scraped twice in it */
export async function startPrometheus(targets: readonly string[], minuteMs: number): Promise<Prometheus> {
  const program = debianProgram("prometheus", "usr/bin/prometheus");
  if (program === null) throw new Error("Prometheus is not installed. bash .ci/run installs it.");
  const directory = mkdtempSync(join(tmpdir(), "nemcon-prometheus-"));
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const config = {
    global: { scrape_interval: `${minuteMs / 2}ms`, evaluation_interval: `${minuteMs / 4}ms` },
    rule_files: ["rules.yaml"],
    scrape_configs: [{ job_name: "nemcon", static_configs: [{ targets }] }],
  };
  writeFileSync(join(directory, "rules.yaml"), scaledRules(minuteMs));
  writeFileSync(join(directory, "prometheus.yaml"), stringify(config));
  const flags = ["--config.file=prometheus.yaml", "--storage.tsdb.path=data", `--web.listen-address=${address}`];
  const child = spawn(program, flags, { cwd: directory, stdio: ["ignore", "ignore", "pipe"] });
  const ended = once(child, "close");
  let said = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (said = said.slice(-2_000) + text));
  const ask = async <Data>(path: string): Promise<Data | null> => {
    if (child.exitCode !== null) throw new Error(`Prometheus has ended: ${said}`);
    const answer = await fetch(`http://${address}/api/v1/${path}`).catch(() => null);
    if (answer === null || answer.status === 503) return null;
    if (!answer.ok) throw new Error(`${decodeURIComponent(path)}: ${await answer.text()}`);
    return ((await answer.json()) as { data: Data }).data;
  };
  return {
    query: async (expr) => {
      const data = await ask<{ result: { metric: Labels }[] }>(`query?query=${encodeURIComponent(expr)}`);
      return data?.result.map(({ metric }) => metric) ?? [];
    },
    firing: async () => {
      const data = await ask<{ alerts: { state: string; labels: Labels; annotations: Labels }[] }>("alerts");
      const alerts = data?.alerts.filter(({ state }) => state === "firing") ?? [];
      return alerts.map(({ labels, annotations }) => ({ ...labels, ...annotations }));
    },
    close: async () => {
      child.kill("SIGKILL");
      await ended;
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
