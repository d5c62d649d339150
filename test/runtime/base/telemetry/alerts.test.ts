/** Prometheus' own tool reads the alert rules and the dashboard's queries, and finds that alerts ring when they should. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { stringify } from "yaml";
import { aborts } from "../../../../runtime/base/errors/index.ts";
import { debianProgram } from "../../../support/debian.ts";
import { panelQueries, rulesFile, shippedRules } from "../../../support/prometheus.ts";

const promtool = debianProgram("prometheus", "usr/bin/promtool");

/** The values of each series, one a minute. `_` is a minute without one. */
type Case = Readonly<Record<string, string>>;

const committed = 'nemcon_transactions_total{outcome="committed"}';
const aborted = (reason: string, more = ""): string =>
  `nemcon_transactions_total{outcome="aborted", reason="${reason}"${more}}`;
const slots = (free: string, size: string, node = "a"): Case => ({
  [`nemcon_database_free_prepared_slots{node="${node}"}`]: free,
  [`nemcon_database_prepared_slots{node="${node}"}`]: size,
});
const active = (instance: string, name: string): string =>
  `nemcon_replica_active{instance="${instance}", name="${name}"}`;
const failovers = (instance: string): string => `nemcon_failovers_total{instance="${instance}"}`;

/** Each case of `rings` fires the alert once after ten minutes, and those of `quiet` fire it at no time. */
const alerts: Readonly<Record<string, { readonly rings: readonly Case[]; readonly quiet: readonly Case[] }>> = {
  NemconServerDown: { rings: [{ 'up{job="nemcon"}': "0x10" }], quiet: [{ 'up{job="nemcon"}': "1x4 0 1x5" }] },
  NemconServerRestarts: {
    rings: [{ 'process_start_time_seconds{job="nemcon"}': "0+60x10" }],
    quiet: [{ 'process_start_time_seconds{job="nemcon"}': "0x5 300x5" }],
  },
  NemconTransactionWaits: {
    rings: [{ nemcon_longest_wait_seconds: "0+60x10" }],
    quiet: [{ nemcon_longest_wait_seconds: "59x10" }],
  },
  NemconDataNeedsRepair: {
    rings: [{ 'nemcon_waiting_transactions{state="heuristic"}': "1x10" }],
    quiet: [{ 'nemcon_waiting_transactions{state="heuristic"}': "0x10" }],
  },
  NemconNoLink: { rings: [{ nemcon_peer_up: "0x10" }], quiet: [{ nemcon_peer_up: "0x3 1 0x4 1" }] },
  NemconDiskFull: { rings: [{ nemcon_disk_full: "1x10" }], quiet: [{ nemcon_disk_full: "0x10" }] },
  NemconOverload: {
    rings: [{ nemcon_refused_requests_total: "0+9x10" }],
    quiet: [{ nemcon_refused_requests_total: "0x3 9x7" }],
  },
  // promtool's time begins at 0.
  NemconCertificateEnds: {
    rings: [{ nemcon_certificate_expiry_timestamp_seconds: "604800x10" }],
    quiet: [{ nemcon_certificate_expiry_timestamp_seconds: "700000x10" }],
  },
  NemconCallerCertificateEnds: {
    rings: [{ 'nemcon_caller_certificate_expiry_timestamp_seconds{caller="shop"}': "1814400x10" }],
    quiet: [{ 'nemcon_caller_certificate_expiry_timestamp_seconds{caller="shop"}': "1900000x10" }],
  },
  NemconDatabaseDown: {
    rings: [{ 'nemcon_database_up{node="a"}': "0x10", 'nemcon_database_up{node="b"}': "1x10" }],
    // A moment's outage, and a replica that hands its journal over.
    quiet: [{ nemcon_database_up: "1x4 0 1x5" }, { nemcon_database_up: "1x4 0 stale" }],
  },
  NemconFewConnections: {
    rings: [{ 'nemcon_database_free_connections{of="server"}': "0x8 2 1" }],
    quiet: [
      { 'nemcon_database_free_connections{of="server"}': "3x4 0 0 3x4" },
      { 'nemcon_database_free_connections{of="pool"}': "0x10" },
    ],
  },
  NemconFewPreparedSlots: {
    rings: [slots("0x10", "2x10"), { ...slots("9x10", "100x10"), ...slots("9x10", "10x10", "b") }],
    quiet: [slots("0x10", "0x10"), slots("10x4 0 0 10x4", "100x10")],
  },
  NemconConsumerStuck: {
    rings: [{ nemcon_consumer_lag_seconds: "0+60x10" }],
    quiet: [{ nemcon_consumer_lag_seconds: "59x4 3600 0x4", nemcon_consumer_lag_messages: "100000x10" }],
  },
  NemconParkedMessages: { rings: [{ nemcon_parked_messages: "0x9 1" }], quiet: [{ nemcon_parked_messages: "0x10" }] },
  NemconOutboxStuck: {
    rings: [{ nemcon_outbox_lag_seconds: "0+60x10" }, { nemcon_outbox_parked_rows: "0x5 1x4" }],
    quiet: [{ nemcon_outbox_lag_seconds: "59x4 3600 0x4", nemcon_outbox_parked_rows: "0x10" }],
  },
  NemconManyAborts: {
    rings: [
      { [committed]: "0+75x10", [aborted("CONFLICT")]: "0+15x10", [aborted("TIMEOUT", ', node="b"')]: "0+10x10" },
      // Nothing has ever committed, and the counter appears late.
      { [aborted("RESOURCE_FAILED")]: "_x6 20+20x4" },
    ],
    quiet: [
      { [committed]: "0+76x10", [aborted("CONFLICT")]: "0+24x10" },
      { [aborted("CONFLICT")]: "0+4x10" },
      { [aborted("LOCK_HELD")]: "0+99x10", [aborted("CONSTRAINT")]: "0+99x10" },
      // A replica adopts a name, and its old counts come again with the label `node`.
      { [aborted("CONFLICT")]: "500x4 stale", [aborted("CONFLICT", ', node="a"')]: "_x5 500x5" },
    ],
  },
  NemconJournalStoreAway: {
    rings: [{ nemcon_journal_store_up: "0x10" }],
    quiet: [{ nemcon_journal_store_up: "0 1x4 0 1x4" }],
  },
  NemconNotServed: {
    rings: [{ [active("a", "orders")]: "0x10", [active("b", "orders")]: "0x10", [active("a", "stock")]: "1x10" }],
    // A standby takes over.
    quiet: [{ [active("a", "orders")]: "1x4 stale", [active("b", "orders")]: "0x5 1x4" }],
  },
  NemconCannotTakeOver: {
    rings: [{ nemcon_takeover_ready: "0x10", nemcon_journal_store_up: "1x10" }],
    quiet: [
      { nemcon_takeover_ready: "1x4 0 0 1x4" },
      { nemcon_takeover_ready: "0x10", nemcon_journal_store_up: "0x10" },
    ],
  },
  NemconRepeatedTakeovers: {
    // Two replicas that die in turn, and begin at 0 again.
    rings: [{ [failovers("a")]: "0 0 1 1 stale 0 0 0 1 1 1", [failovers("b")]: "0 stale 0 0 0 1 1 stale 0 0 0" }],
    // A rolling restart, and one lost machine with many journals.
    quiet: [
      { nemcon_takeovers_total: "0+2x10", nemcon_failovers_total: "0x10" },
      { [failovers("a")]: "0x3 3x7", [failovers("b")]: "0x4 2x6" },
    ],
  },
};

function run(command: "test" | "check", content: unknown): string {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-alerts-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const file = join(directory, "rules.yaml");
  writeFileSync(file, stringify(content));
  return execFileSync(promtool ?? "", [command, "rules", file], { encoding: "utf8" });
}

test("each alert has a case", () => {
  expect(shippedRules().map(({ alert }) => alert)).toEqual(Object.keys(alerts));
});

test("each alert links to a paragraph of its own, which names the metric of the alert", () => {
  for (const { alert, expr, annotations } of shippedRules()) {
    const link = new URL(annotations.runbook_url, pathToFileURL(rulesFile));
    expect(link.hash).toBe(`#${alert.toLowerCase()}`);
    const [, paragraph] = new RegExp(`^### ${alert}\n\n(.+)`, "m").exec(readFileSync(link, "utf8")) ?? [];
    expect(paragraph, alert).toBeDefined();
    for (const metric of paragraph?.match(/nemcon_\w+/g) ?? []) expect(expr).toContain(metric);
  }
});

test("the share of aborts counts the reasons that another try could mend, without those of locks and used keys", () => {
  const counted = Object.keys(aborts).filter(
    (reason) => aborts[reason]?.retryable === true && !["LOCK_HELD", "KEY_USED"].includes(reason),
  );
  const lists = [...shippedRules(), ...panelQueries("5m")].flatMap(
    ({ expr }) => /reason=~"(.*?)"/.exec(expr)?.[1] ?? [],
  );
  expect(lists).toEqual([counted.join("|"), counted.join("|")]);
});

test.skipIf(promtool === null)("alerts ring when something is wrong, and are quiet after a moment's trouble", () => {
  // promtool takes long to set up a case, so all share one, and each has a job of its own.
  const cases = Object.entries(alerts).flatMap(([name, { rings, quiet }]) =>
    [...rings, ...quiet].map((series, at) => ({ name, series, id: `${name}-${at}`, isRinging: at < rings.length })),
  );
  const labelled = (series: string, id: string): string => {
    const [metric, labels] = series.split(/[{}]/);
    const own = labels?.includes("job=") === true ? "instance" : "job";
    return `${metric}{${own}="${id}", ${labels ?? ""}}`;
  };
  const input_series = cases.flatMap(({ series, id }) =>
    Object.entries(series).map(([each, values]) => ({ series: labelled(each, id), values })),
  );
  const promql_expr_test = cases.map(({ name, id, isRinging }) => {
    const firing = ["job", "instance"].map(
      (label) => `ALERTS{alertname="${name}", alertstate="firing", ${label}="${id}"}`,
    );
    return {
      expr: `count(${firing.map((each) => (isRinging ? each : `count_over_time(${each}[11m])`)).join(" or ")})`,
      eval_time: "10m",
      exp_samples: isRinging ? [{ labels: "{}", value: 1 }] : [],
    };
  });
  const tests = [{ interval: "1m", input_series, promql_expr_test }];
  expect(run("test", { rule_files: [rulesFile], evaluation_interval: "1m", tests })).toContain("SUCCESS");
});

test.skipIf(promtool === null)("Prometheus can read every query of Grafana's dashboard", () => {
  const rules = panelQueries("5m").map(({ expr }, index) => ({ record: `query_${index}`, expr }));
  expect(rules.length).toBeGreaterThan(10);
  expect(run("check", { groups: [{ name: "dashboard", rules }] })).toContain(`SUCCESS: ${rules.length} rules found`);
});
