/** The files of a process's certificate, and what is said of those that can't be used. */

import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { makeCertificates } from "../../../cli/certificates/make.ts";
import { TlsIdentity } from "../../../runtime/net/tls.ts";

const changed = vi.hoisted((): (() => void)[] => []);
vi.mock("node:fs", async (original) => ({
  ...(await original<object>()),
  watchFile: (_file: string, _options: object, look: () => void) => void changed.push(look),
}));

test("files that can't be used are told once, in words", async () => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-tls-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const holders = ["c1", "c2"].map((name) => ({ name, hosts: [], isNode: true }));
  await makeCertificates(directory, holders, { days: 1, renew: false });
  const [certificate, key, authority] = ["c1.pem", "c1.key", "authority.pem"].map((file) => join(directory, file));
  const identity = new TlsIdentity({ certificate, key, authority } as ConstructorParameters<typeof TlsIdentity>[0], [
    { node: "c1" },
  ]);
  const told: (string | null)[] = [];
  onTestFinished(identity.watch((trouble) => told.push(trouble)));
  const look = (): void => {
    for (const each of changed) each();
  };

  copyFileSync(join(directory, "c2.key"), join(directory, "c1.key"));
  look();
  expect(told).toEqual([expect.stringMatching(/can't be used for TLS: the key belongs to another certificate\.$/)]);
  writeFileSync(join(directory, "c1.pem"), "no certificate");
  look();
  expect(told.slice(1)).toEqual([expect.stringMatching(/: one of them is no complete PEM file\.$/)]);
  copyFileSync(join(directory, "c2.pem"), join(directory, "c1.pem"));
  look();
  expect(told.slice(2)).toEqual([expect.stringMatching(/c1\.pem is the certificate of c2, and this is c1\. Give it /)]);
  await makeCertificates(directory, holders, { days: 1, renew: true });
  look();
  expect(told.slice(3)).toEqual([null]);
});
