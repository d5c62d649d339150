/** The list of cases, and the flags that choose from it. */

import { expect, test } from "vitest";
import { loadOf } from "../../../lab/bench/harness/case.ts";
import { allCases } from "../../../lab/bench/index.ts";
import { orderDraws } from "../../../lab/bench/shop/order.ts";
import { nemcon } from "../../cli/nemcon.ts";

test("each case has its own name, two ways that differ, and a twin of ten times its size", () => {
  const namesAt = (size: number) => allCases.filter(({ load }) => load.size === size).map(({ name }) => name);
  expect(new Set(allCases.map(({ name }) => name)).size).toBe(allCases.length);
  expect(namesAt(10)).toEqual(namesAt(1).map((name) => `${name}-x10`));
  expect(allCases.filter(({ subject, baseline }) => subject.name === baseline.name)).toEqual([]);
});

test.each([
  ["--shop --production", "production-random production-hot production-latency"],
  ["--shop --production --only latency,hot", "production-hot production-latency"],
  ["--tpcc", "tpcc-statements tpcc-crowded tpcc-functions"],
  ["--tpcc --only plain,functions,crowded,postgres-crowded", "tpcc-crowded tpcc-functions"],
  ["--only tpcc-reruns,sqlite-steps-*-x10", "sqlite-steps-grpc-x10 sqlite-steps-http-x10 tpcc-crowded"],
])("%s chooses %s", async (flags, names) => {
  const { stdout } = await nemcon(["bench", ...flags.split(" "), "--list", "--json"]);
  expect((JSON.parse(stdout) as { cases: { name: string }[] }).cases.map(({ name }) => name).join(" ")).toBe(names);
});

test("an order has different accounts in ascending order, and a hot one always has the first of the stock", () => {
  const draw = orderDraws({ records: 12, seed: 1 });
  for (let count = 0; count < 20; count += 1) {
    const [own, called] = draw({ ...loadOf(1, true), size: 10 });
    expect(own.accounts).toEqual([...new Set(own.accounts)].toSorted((a, b) => a - b));
    expect([own.accounts.length, called.accounts.length, called.accounts[0]]).toEqual([10, 10, 1]);
  }
});
