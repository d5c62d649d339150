/** Which changes of a surface break programs, and which do not. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { lossesBetween } from "../../tools/surface/compare.ts";
import { libraryOf } from "../../tools/surface/library.ts";
import { shapeOfMetrics, shapeOfValues } from "../../tools/surface/observed.ts";
import { shapeOfSchema, type Schema } from "../../tools/surface/schema-shapes.ts";
import { TAKES, type Members, type Surface } from "../../tools/surface/shape.ts";
import { sentenceOf } from "../../tools/surface/snapshots.ts";

const lost = (old: Surface, now: Surface): string[] => lossesBetween(old, now).map(sentenceOf);
const lostIn = (old: Members, now: Members): string[] => lost({ members: old }, { members: now });

/** The surface of a package `p` with these sources, whose entry is index.ts. */
function packageOf(sources: Readonly<Record<string, string>>): Surface {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-rules-"));
  const files = {
    "package.json": JSON.stringify({ name: "p", type: "module", exports: { ".": { types: "./dist/index.d.ts" } } }),
    "tsconfig.base.json": JSON.stringify({ compilerOptions: { strict: true, lib: ["es2025"], types: [] } }),
    ...sources,
  };
  try {
    for (const [file, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, file)), { recursive: true });
      writeFileSync(join(folder, file), text);
    }
    return libraryOf(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

describe("of a library", () => {
  const source = `
    export interface Options {
      /** Default 1,000. */
      limit?: number;
      name: string | number;
    }
    export interface Row { id: number; state: "open" | "done"; parent: Row | null }
    export type Answer = { kind: "row"; row: Row } | { kind: "none" };
    export class Store { private cache = 1; size(): number { return this.cache; } }
    export declare function find(options: Options, onRow?: (row: Row) => void): Promise<Answer>;
    export declare function open(): Store;`;
  const released = packageOf({ "index.ts": source });
  const lostBy = (from: string, to: string): string[] => {
    expect(source).toContain(from);
    return lost(released, packageOf({ "index.ts": source.replace(from, to) }));
  };

  test.for([
    ["a removed function", "export declare function open(): Store;", "", "p > open is gone."],
    ["a renamed method", "size()", "count()", "Store > size is gone."],
    ["a method made private", "size()", "private size()", "Store > size is gone."],
    ["a changed default", "1,000", "500", "Options > limit has changed from 1000 to 500."],
    ["a narrowed parameter", "string | number", "string", "Options > name can no longer be number."],
    ["an option that becomes required", "limit?:", "limit:", "Options > limit is now required."],
    ["a new required option", "name:", "owner: string; name:", "Options > owner is new and required."],
    ["a new required parameter", "open()", "open(file: string)", "p > open > parameter 1 is new and required."],
    ["a result field that becomes optional", "id:", "id?:", "Row > id may now be missing."],
    ["a widened result field", "id: number", "id: number | null", "Row > id may now be null."],
    ["a removed literal", ' | "done"', "", "Row > state can no longer be 'done'."],
    ["a result without the common fields", '"none" }', '"none" } | { why: 1 }', "Answer may now be { why }."],
    ["less for a callback", "(row: Row) =>", "() =>", "p > find > parameter 2 > parameter 1 is gone."],
  ] as const)("%s is a loss", ([, from, to, sentence]) => {
    expect(lostBy(from, to)).toContain(sentence);
  });

  test("additions, wider parameters, more precise results and private changes are none", () => {
    const grown = source
      .replace("name: string | number", "name?: string | number | bigint; owner?: string")
      .replace('"done"; parent: Row | null', '"done" | "parked"; parent: Row; age: number')
      .replace('"none" }', '"none" } | { kind: "late" }')
      .replace("(row: Row) =>", "(row: Row, at: number) =>")
      .replace("open()", "open(file?: string)")
      .replaceAll("cache", "memory");
    expect(lost(released, packageOf({ "index.ts": `${grown} export const more = 1;` }))).toEqual([]);
  });

  test("a type may move to another file, and get another name beside its released one", () => {
    const index = 'export * from "./store/all"; export type { Entry as Row } from "./store/all";';
    expect(packageOf({ "index.ts": 'export * from "./store/all";', "store/all.ts": source })).toEqual(released);
    const renamed = source.replaceAll(/\bRow\b/g, "Entry");
    expect(lost(released, packageOf({ "index.ts": index, "store/all.ts": renamed }))).toEqual([]);
  });

  test("a class that is exported only as a type has lost its constructor", () => {
    const index = 'export type { Store } from "./all"; export { find, open } from "./all"; export type * from "./all";';
    expect(lost(released, packageOf({ "index.ts": index, "all.ts": source }))).toEqual(["p > Store is gone."]);
  });
});

test("the bounds of a key may widen but not narrow, and its default stays", () => {
  const file = (key: Schema): Members => ({ [TAKES]: shapeOfSchema({ type: "object", properties: { key } }) });
  const key = { type: "integer", minimum: 1, maximum: 10, default: 5 };
  expect(lostIn(file(key), file({ ...key, minimum: 0, maximum: 99 }))).toEqual([]);
  expect(lostIn(file(key), file({ ...key, maximum: 9 }))).toEqual(["key can no longer be number 1..10."]);
  expect(lostIn(file(key), file({ ...key, default: 6 }))).toEqual(["key has changed from 5 to 6."]);
});

test("a field of JSON stays, in every item of a list and with its type", () => {
  const printed = (...rows: readonly object[]): Members => ({ rows: shapeOfValues([rows]) });
  const released = printed({ id: 1, note: null });
  expect(lostIn(released, printed({ id: 2, note: "text", more: true }))).toEqual([]);
  expect(lostIn(released, printed({ id: "1", note: null }))).toEqual(["rows > (item) > id may now be string."]);
  expect(lostIn(released, printed({ id: 1, note: null }, { id: 2 }))).toEqual([
    "rows > (item) > note may now be missing.",
  ]);
});

test("a metric keeps its type and its labels", () => {
  const released = shapeOfMetrics('# TYPE sent counter\nsent{to="a"} 1\n');
  expect(lostIn(released, shapeOfMetrics('# TYPE sent gauge\nsent{peer="a"} 1\n'))).toEqual([
    "sent > kind has changed from counter to gauge.",
    "sent > labels can no longer be 'to'.",
  ]);
});
