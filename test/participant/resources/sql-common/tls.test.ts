/** Which certificates of a database server each mode of TLS takes. */

import type { PeerCertificate } from "node:tls";
import { expect, test } from "vitest";
import { tlsOptionsOf } from "../../../../runtime/databases/drivers/address.ts";

test.each([
  ["prefer", false, false],
  ["require", false, false],
  ["verify-ca", true, false],
  ["verify-full", true, true],
] as const)("%s checks the authority: %s, and the name: %s", (mode, checksAuthority, checksName) => {
  const choice = { mode, authority: undefined, certificate: undefined, key: undefined, passphrase: undefined };
  const { rejectUnauthorized, checkServerIdentity } = tlsOptionsOf(choice, "db");
  const failure = checkServerIdentity?.("db", { subject: { CN: "other" } } as PeerCertificate);
  expect([rejectUnauthorized, failure !== undefined]).toEqual([checksAuthority, checksName]);
});
