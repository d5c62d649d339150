/** How far a peer is believed, by the roles in its certificate (docs/operate/security.md). */

import { expect, test } from "vitest";
import { trustOf } from "../../../../runtime/net/link/handshake.ts";
import { roleUri } from "../../../../runtime/net/index.ts";

test.each([
  [["participant"], "participant"],
  [["participant", "participant"], "participant"],
  [["participant", "coordinator"], "full"],
  [["acceptor", "participant"], "full"],
  [[], "full"],
] as const)("a certificate with the roles %j has the trust %s", (roles, trust) => {
  const subjectaltname = roles.map((role, at) => `URI:${roleUri({ node: `node-${at}`, role })}`).join(", ");
  for (const isConfigured of [false, true]) expect(trustOf({ subjectaltname }, isConfigured).kind).toBe(trust);
});
