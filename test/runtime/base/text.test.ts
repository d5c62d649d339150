/** Text is read as it was saved or sent, or refused with its place. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { yamlContentOf } from "../../../runtime/host/config/index.ts";
import { charsetOf, decodeText, readPemFile, readTextFile } from "../../../runtime/base/text/index.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-text-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

function saved(text: string, encoding: BufferEncoding = "utf8"): string {
  const file = join(directory, "file");
  writeFileSync(file, text, encoding);
  return file;
}

const TEXT = "name: Müller 😀 \uFFFD\r\n";

test.each([
  ["UTF-8", Buffer.from(TEXT)],
  ["UTF-8 with a mark", Buffer.from(`\uFEFF${TEXT}`)],
  ["UTF-16LE with a mark", Buffer.from(`\uFEFF${TEXT}`, "utf16le")],
  ["UTF-16BE with a mark", Buffer.from(`\uFEFF${TEXT}`, "utf16le").swap16()],
])("%s is read, also under the charset that HTTP libraries declare by default", (_, bytes) => {
  expect([decodeText(bytes), decodeText(bytes, { charset: "ISO-8859-1" })]).toEqual([TEXT, TEXT]);
});

test.each([
  ["application/json; charset=ISO-8859-1", "M\xFCller", "Müller"],
  ['application/json;Charset="windows-1252"', "5 \x80", "5 €"],
  ["application/json; charset=Shift_JIS", "a\x93\xFA", "a日"],
  ["application/json; charset=UTF-16BE", "\0M\0\xFC", "Mü"],
  ["application/json; charset=utf8mb4", "M\xC3\xBCller", "Müller"],
])("a body of %s is decoded", (type, bytes, text) => {
  expect(decodeText(Buffer.from(bytes, "latin1"), { charset: charsetOf(type) })).toBe(text);
});

test.each([
  ["a\r\nb: M\xFCller", "line 2: this is not UTF-8"],
  ["ab\xC3", "line 1: this is not UTF-8"],
  ["\xFF\xFEa\0\0\xD8b\0", "line 1: this is not UTF-16LE"],
  ["\xFF\xFE\0\0a\0\0\0", "UTF-32"],
  ["a\0b\0", "UTF-16 without a byte order mark"],
  ["\0a\0b", "UTF-16 without a byte order mark"],
])("bytes that are not valid are refused with their place: %j", (bytes, message) => {
  expect(() => decodeText(Buffer.from(bytes, "latin1"))).toThrow(message);
});

test("a CR ends lines only in a file without LF", () => {
  expect([readTextFile(saved("a\rb\r")), readTextFile(saved("'a\rb'\n"))]).toEqual(["a\nb\n", "'a\rb'\n"]);
});

test("another encoding is tolerated in a comment of YAML, and in no value", () => {
  expect(yamlContentOf(saved("a: 1 # für\n", "latin1"))).toEqual({ a: 1 });
  expect(() => yamlContentOf(saved('a: "1 # für"\n', "latin1"))).toThrow("line 1");
});

test.each(["token: s3cret: x", "token: *s3cret", "token: |s3cret", 'token: "a" s3cret', "token: [s3cret"])(
  "a mistake in YAML is named by its place, without the text: %s",
  (yaml) => {
    expect(() => yamlContentOf(saved(yaml))).toThrow(/file:1:\d+: (?!.*s3cret)/s);
  },
);

test("a PEM file may be UTF-16, and have anything between its blocks", () => {
  const pem = "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n";
  expect(readPemFile(saved(`\uFEFF${pem}`, "utf16le")).toString()).toBe(pem);
  expect(readPemFile(saved(`subject=Müller\n${pem}`, "latin1")).toString()).toContain(pem);
});
