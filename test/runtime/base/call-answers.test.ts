/** The table of docs/use/aborts.md#what-a-status-does, as each sender of a ticket applies it. */

import { expect, test } from "vitest";
import {
  acceptedIn,
  answerOf,
  invitesRepeat,
  isFailedCall,
  isSuccess,
  malformedAccept,
  mayWrite,
  OF_BODY,
  probeOverHttp,
  refusalOf,
  standsForCall,
  unproven,
} from "../../../runtime/base/values/calls/answers.ts";

const answer = (status: number, headers: Record<string, string> = {}) => answerOf(status, (name) => headers[name]);
const RENDERED = { "nemcon-rollback": "after-call" };

test("every method may write, except the safe ones in any case", () => {
  const methods = ["GET", "head", "OPTIONS", "TRACE", "POST", "delete", "PURGE"];
  expect(methods.filter((method) => mayWrite(method))).toEqual(["POST", "delete", "PURGE"]);
});

test.for([
  [399, {}, [], true],
  [400, {}, [], false],
  [409, {}, [404], false],
  [409, {}, [404, 409], true],
  [200, RENDERED, [], false],
  [302, RENDERED, [400], true],
  [409, RENDERED, [400], false],
  [409, RENDERED, [409], true],
] as const)("whether %d with %j succeeds where %j are accepted", ([status, headers, accepted, succeeds]) => {
  expect(isSuccess(answer(status, headers), accepted)).toBe(succeeds);
});

test("an unknown request for a rollback rolls back, and an empty one is none", () => {
  const said = ["", "after-call", "always", "perhaps"].map((value) => answer(200, { "nemcon-rollback": value }));
  expect(said.map(({ rollback }) => rollback)).toEqual([undefined, "after-call", "always", "always"]);
  expect(answer(200).rollback).toBeUndefined();
});

test("only a list of statuses from 300 to 499 is accepted", () => {
  expect([" 404 ,409", "", null].map((header) => acceptedIn(header))).toEqual([[404, 409], [], []]);
  for (const header of ["500", "404, 299", "1404", "4040", "4x4", "40x", "404,"]) expect(acceptedIn(header)).toBeNull();
  expect(malformedAccept("POST /a")).toMatchObject({ reason: "INVALID_REQUEST" });
});

test("a 5xx and a refused ticket abort at once", () => {
  const refused = answer(400, { "nemcon-failure": "TICKET_REFUSED This is no ticket." });
  expect([answer(499), answer(500), refused].map((each) => isFailedCall(each))).toEqual([false, true, true]);
});

test("a probe's answer stands for the call if clients repeat after it, or if it is of an outage", () => {
  const all = [400, 401, 404, 408, 429, 500, 502, 503, 504].map((status) => answer(status));
  expect(all.filter((each) => invitesRepeat(each)).map(({ status }) => status)).toEqual([401, 408, 429]);
  expect(all.filter((each) => standsForCall(each)).map(({ status }) => status)).toEqual([401, 408, 429, 502, 503, 504]);
});

test("a refusal names the status that counts, and a failed probe its opt-out", () => {
  expect(refusalOf("POST /a", answer(409))).toMatch(/answered 409, .* Nemcon-Accept: 409/);
  expect(refusalOf("POST /a", answer(302, RENDERED))).toMatch(/answered 302 with errors, .* Nemcon-Accept: 400/);
  expect(unproven("POST /a", answer(405), "probe: false").message).toMatch(/answered 405 to a probe.* probe: false/);
});

test.for([
  [400, 200, "HEAD", []],
  [401, 401, "GET", ["HEAD"]],
  [401, 400, "HEAD", ["GET"]],
] as const)("after a HEAD with %d and a GET with %d, the probe's answer is %s's", async ([head, get, kept, freed]) => {
  const discarded: string[] = [];
  const send = async (method: string) => ({ method, status: method === "HEAD" ? head : get });
  const { method } = await probeOverHttp(send, (each) => void discarded.push(each.method));
  expect([method, discarded]).toEqual([kept, freed]);
});

test("a probe leaves out only the headers that describe a body", () => {
  const names = ["Content-Length", "expect", "x-content-type", "expect-ct", "authorization"];
  expect(names.filter((name) => OF_BODY.test(name))).toEqual(["Content-Length", "expect"]);
});
