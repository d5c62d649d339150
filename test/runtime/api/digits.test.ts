/** Numbers and strings come back as they were sent, by each way in and out. */

import * as fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { returnedBefore } from "../../../node/client/transact.ts";
import { appOf } from "../../../runtime/api/http/app.ts";
import { HttpConnection } from "../../../participant/resources/application/http.ts";
import { callToJson, endAnswer, resultOf, voteAnswer } from "../../../participant/resources/application/statements.ts";
import { parameterToJsonText, type ParameterValue } from "../../../runtime/base/values/index.ts";
import {
  readArguments,
  readCommit,
  readMessage,
  readParameters,
  type BranchDocument,
} from "../../../runtime/api/document/index.ts";
import { byTier, firstSeed } from "../../support/counts.ts";

afterEach(() => void vi.unstubAllGlobals());

const ID = "590518626939830271";
const AMOUNT = "1.000000000000000001";
const runs = { seed: firstSeed, numRuns: byTier({ quick: 100, ci: 300, soak: 20_000 }) };

const numbers = fc.oneof(
  fc.stringMatching(/^-?(0|[1-9]\d{0,30})(\.\d{1,30})?([eE][+-]?\d{1,3})?$/),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
  fc.bigInt(-(2n ** 64n), 2n ** 64n).map(String),
);
const strings = fc.string({ unit: "binary" }).map((text) => JSON.stringify(text));

function textsWith(number: fc.Arbitrary<string>): fc.Arbitrary<string> {
  return fc.letrec<{ json: string }>((tie) => ({
    json: fc.oneof(
      { maxDepth: 3 },
      fc.oneof(number, strings, fc.constantFrom("null", "true", `"${ID}"`, '"\\ud800"')),
      fc.array(tie("json"), { maxLength: 4 }).map((items) => `[${items.join(", ")}]`),
      fc
        .array(tie("json"), { maxLength: 4 })
        .map((items) => `{${items.map((each, at) => `"k${at}": ${each}`).join()}}`),
    ),
  })).json;
}

/** The values of a text, each number as an integer without zeros at its end and a power of ten. */
function exactly(text: string): unknown {
  return JSON.parse(text, (_key, item: unknown, { source = "" }: { readonly source?: string } = {}) => {
    if (typeof item !== "number") return item;
    const [mantissa = "", exponent = "0"] = source.split(/e/i);
    let [digits, power] = [BigInt(mantissa.replace(".", "")), Number(exponent) - (mantissa.split(".")[1]?.length ?? 0)];
    while (digits !== 0n && digits % 10n === 0n) [digits, power] = [digits / 10n, power + 1];
    return { digits, power: digits === 0n || power === 0 ? 0 : power };
  });
}

/** A coordinator's routes over a topic that holds the last message. */
function topic() {
  let body = "";
  const submit = (_: unknown, { branches }: { readonly branches: readonly BranchDocument[] }) => {
    const operation = branches[0]?.operations[0];
    if (operation?.kind === "message") ({ body } = operation);
    return { kind: "forgotten", transaction: "c.1.1" };
  };
  const services = {
    transactions: { submit },
    messages: { read: () => ({ messages: [{ body, atMs: 0 }], consumer: "" }) },
  };
  const site = { scheme: "http", isLocal: true };
  const options = { devPage: null, stopping: new AbortController().signal, services, site, authorize: () => null };
  const app = appOf(options as unknown as Parameters<typeof appOf>[0]);
  const request = async (path: string, init: RequestInit): Promise<Response> =>
    app.request(path, init, { incoming: { socket: {} } });
  return {
    send: (json: string, encoding: BufferEncoding = "utf8", type = "application/json"): Promise<Response> =>
      request("/v1/transactions", {
        method: "POST",
        headers: { Host: "localhost", "Content-Type": type },
        body: Buffer.from(
          `{"branches":[{"participant":"a","operations":[{"message":{"topic":"t","body":${json}}}]}]}`,
          encoding,
        ),
      }),
    read: async (): Promise<string> => {
      const answer = await request("/v1/messages/t?at=a", { headers: { Host: "localhost" } });
      return /"body":(.*),"committedAt"/s.exec(await answer.text())?.[1] ?? "";
    },
  };
}

function answered(body: string, encoding: BufferEncoding = "utf8"): HttpConnection {
  vi.stubGlobal("fetch", () => Promise.resolve(new Response(Buffer.from(body, encoding))));
  return new HttpConnection("http://127.0.0.1:1/");
}

const { signal } = new AbortController();

test("any JSON keeps its numbers and strings", async () => {
  const { send, read } = topic();
  const ways: readonly ((json: string) => string | Promise<string>)[] = [
    (json) => send(json).then(read),
    (json) => send(`\uFEFF${json}`, "utf16le").then(read),
    (json) => readMessage(json, "--send"),
    (json) => readCommit(`{"value":${json}}`, "the body").value,
    (json) => parameterToJsonText((readParameters(`[{"json":${json}}]`, "") as ParameterValue[])[0] ?? null),
    (json) => {
      const call = callToJson({ kind: "call", name: "c", arguments: readArguments(`{"a":{"json":${json}}}`, "") });
      return JSON.stringify(call).slice('{"call":"c","arguments":{"a":'.length, -2);
    },
  ];
  await fc.assert(
    fc.property(textsWith(numbers), async (json) => {
      for (const way of ways) expect(exactly(await way(json))).toEqual(exactly(json));
    }),
    runs,
  );
});

test.each([`{"a\\\\":${ID}}`, `{"a\\"":${ID}}`, `["{\\"a\\":${ID}}",${ID}]`, `{"a":0.${ID}1}`])(
  "%s keeps its digits, wherever its backslashes and quotes are",
  (json) => expect(readMessage(json, "")).toBe(json),
);

test("JSON whose numbers a double holds is stored as earlier releases did, whose keys have its hash", async () => {
  const short = fc.stringMatching(/^-?(0|[1-9]\d{0,6})(\.\d{1,7}0{0,20})?([eE][+-]?\d{1,2})?$/);
  await fc.assert(
    fc.property(textsWith(short), (json) => {
      expect(readMessage(json, "")).toBe(JSON.stringify(JSON.parse(json)));
    }),
    runs,
  );
  expect(readMessage(`[1000000000000000000000, ${ID}, -0, 1.0]`, "")).toBe(`[1000000000000000000000,${ID},0,1]`);
});

test("a parameter is a double if it is printed from one, and else has all its digits", () => {
  expect(readParameters(`[0.10000000000000001, 1.00000000000000000001e-2, 2.0, ${ID}, ${AMOUNT}]`, "")).toEqual([
    0.1,
    0.01,
    2n,
    BigInt(ID),
    { type: "decimal", text: AMOUNT },
  ]);
});

test("a long number is a number for an application, and in a list for SQLite", () => {
  const given = readArguments(`{"amount":${AMOUNT},"list":[${ID},${AMOUNT}]}`, "");
  expect(JSON.stringify(callToJson({ kind: "call", name: "c", arguments: given }))).toContain(`"amount":${AMOUNT},`);
  expect(parameterToJsonText(given["list"] ?? null)).toBe(`[${ID},${AMOUNT}]`);
});

test("an application's results keep their digits", async () => {
  const body = `{"vote":"yes","results":[{"a":${ID},"b":${AMOUNT},"c":${ID}${ID},"d":0.10000000000000001}]}`;
  const { results } = await answered(body).request("prepare", {}, voteAnswer, signal);
  expect(resultOf(results?.[0]).rows).toEqual([[BigInt(ID), AMOUNT, ID + ID, 0.1]]);
});

test("of an application's answer, what is taken must be valid text", async () => {
  const vote = answered('{"vote":"yes","results":[{"a":"ü"}]}', "latin1").request("prepare", {}, voteAnswer, signal);
  await expect(vote).rejects.toThrow("line 1: this is not UTF-8");
  const end = answered('{"outcome":"aborted","why":"ü"}', "latin1").request("commit", {}, endAnswer, signal);
  expect(await end).toEqual({ outcome: "aborted" });
});

test("a body that is not UTF-8 is refused unless it names its charset", async () => {
  const { send, read } = topic();
  expect((await send('"Müller"', "latin1")).status).toBe(400);
  await send('"Müller"', "latin1", "application/json; charset=iso-8859-1");
  expect(await read()).toBe('"Müller"');
});

test("a stored value gives a long integer as a bigint, and a program's own number as a number", () => {
  const outcome = { returned: `[${ID},${JSON.stringify(2 ** 60)}]` } as Parameters<typeof returnedBefore>[0];
  expect(returnedBefore(outcome).value).toEqual([BigInt(ID), 2 ** 60]);
});
