/** Who a caller is taken for, by its certificate or token, and what it may do. */

import { hash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { Callers } from "../../../runtime/server/callers.ts";
import type { Credentials } from "../../../runtime/net/grpc/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-callers-"));
const open: Callers[] = [];
afterEach(() => {
  for (const callers of open.splice(0)) callers.close();
});
afterAll(() => rmSync(directory, { recursive: true }));

const CLIENT = "1.3.6.1.5.5.7.3.2";
const none: Credentials = { certificate: undefined, authorization: "" };
const callerNamed = (name: string): Credentials => ({
  certificate: { subject: { CN: name }, ext_key_usage: [CLIENT] },
  authorization: "",
});
const bearer = (token: string): Credentials => ({ certificate: undefined, authorization: `Bearer ${token}` });

function callersOf(content: unknown, { hasTls = true, linked = ["payments"], log = silentLog() } = {}): Callers {
  const file = join(directory, "callers.yaml");
  writeFileSync(file, JSON.stringify(content));
  const callers = new Callers({
    own: ["c1", "m1"],
    file,
    log,
    hasTls,
    passesOn: (name) => linked.includes(name),
  });
  open.push(callers);
  return callers;
}

function judged(callers: Callers, shown: Credentials): string {
  try {
    return callers.authorize(shown, ["submit"]) ?? "nobody known";
  } catch (thrown) {
    return (thrown as { readonly reason: string }).reason;
  }
}

test("what others may do is not for strangers without a certificate or token, where there is TLS", () => {
  const others = { others: ["submit"], web: { token: `sha256:${hash("sha256", "t")}`, rights: ["submit"] } };
  const secured = callersOf(others);
  const shown = [none, { ...none, certificate: {} }, { ...none, certificate: { subjectaltname: "URI:a/b" } }];
  expect(shown.map((each) => judged(secured, each))).toEqual(["CALLER_REFUSED", "CALLER_REFUSED", "nobody known"]);
  expect(judged(secured, bearer("t"))).toBe("web");
  expect(judged(callersOf(others, { hasTls: false }), none)).toBe("nobody known");
});

test("a caller can't have the name of a node, or of a machine with nodes", () => {
  const token = (text: string) => ({ token: `sha256:${hash("sha256", text)}`, rights: ["submit"] });
  const callers = callersOf({ others: ["submit"], payments: token("p"), m1: token("m"), c1: token("c") });
  const machine = { subject: { CN: "m1" }, subjectaltname: "DNS:m1, DNS:payments" };
  expect(judged(callers, { certificate: machine, authorization: "" })).toBe("m1");
  for (const name of ["c1", "payments", "m1"]) expect(judged(callers, callerNamed(name))).toBe("CALLER_REFUSED");
  for (const text of ["c", "p", "m"]) expect(judged(callers, bearer(text))).toBe("CALLER_REFUSED");
  expect(judged(callers, callerNamed("shop"))).toBe("shop");
});

test("whoever has this node's certificate, or that of its machine, may use all operations", () => {
  const callers = callersOf({ shop: { rights: ["submit"], operations: ["charge"] }, others: [] });
  const may = (name: string) => ["charge", "sql"].filter((operation) => callers.mayRun(name, operation));
  expect(["c1", "m1", "shop", "m2", ""].map(may)).toEqual([["charge", "sql"], ["charge", "sql"], ["charge"], [], []]);
});

test("a refusal says in words what the caller may not do, and which right that needs", () => {
  const callers = callersOf({ reporting: ["read"], others: [] });
  expect(callers.authorize(callerNamed("reporting"), ["read"])).toBe("reporting");
  expect(() => callers.authorize(callerNamed("reporting"), ["submit"])).toThrow(/^reporting .*transactions.* submit\b/);
  expect(() => callers.authorize(callerNamed("shop"), ["submit", "read"])).toThrow(
    /^shop .*transactions.*metrics.* submit or read\b/,
  );
});

test("a refusal is logged, once however often it happens, and without the token", () => {
  const log = silentLog();
  const warn = vi.spyOn(log, "warn");
  const callers = callersOf({ web: { token: `sha256:${hash("sha256", "t")}`, rights: ["submit"] } }, { log });
  for (const shown of [bearer("t"), bearer("guess-1"), bearer("guess-2"), callerNamed("shop"), callerNamed("shop")])
    judged(callers, shown);
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining("token")],
    [expect.stringMatching(/\bshop\b.*\bsubmit\b/)],
  ]);
  expect(JSON.stringify(warn.mock.calls)).not.toContain("guess");
});
