/** The database keeps the hashes of idempotency keys for as long as the keys are kept. */

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { SqlKeyHashes } from "../../../participant/resources/sql-common/key-hashes.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { newOwner, ownershipAt } from "./sql-parts.ts";

const DAY_MS = 86_400_000;
const keyOf = (key: string, caller = "") => ({ caller, key });

for (const kind of ["postgres", "mariadb", "mysql"] as const)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    test("only an earlier journal's key of the same participant and caller counts, until it is too old", async () => {
      await server.create("hashes");
      const { options, ownership } = ownershipAt(server.urlOf("hashes"), { keysKeepMs: 2 * DAY_MS });
      let nowMs = Date.now();
      const journal = (more = {}) =>
        new SqlKeyHashes({ ...options, owner: newOwner(), ...more }, ownership.run, () => nowMs);
      const count = async () =>
        Number((await server.sql("hashes", `SELECT count(*) FROM ${options.server.tables.marks}`))[0]?.[0]);
      const many = Array.from({ length: 1_200 }, (_, at) => keyOf(`order-${at}`));
      await journal().write([keyOf("lost", "shop"), ...many]).written;
      await journal({ lockName: newOwner() }).write([keyOf("elsewhere")]).written;
      expect(journal().wasAnyHeld([keyOf("lost", "shop")])).toBeNull();

      const restored = journal({ restoredMs: nowMs });
      nowMs += 2 * DAY_MS;
      await restored.write([keyOf("own")]).written;
      const aborted = journal();
      const { written, withdraw } = aborted.write([keyOf("aborted")]);
      withdraw();
      await written;
      await Promise.all([restored.sweep(), aborted.sweep()]);
      expect(await restored.wasAnyHeld([keyOf("new"), keyOf("lost", "shop")])).toBe(true);
      expect(await restored.wasAnyHeld([keyOf("order-7", "named-since")])).toBe(true);
      expect(
        await restored.wasAnyHeld([keyOf("lost", "other"), keyOf("elsewhere"), keyOf("own"), keyOf("aborted")]),
      ).toBe(false);
      expect(await count()).toBe(1_203);

      nowMs += DAY_MS;
      await restored.sweep();
      expect(restored.wasAnyHeld([keyOf("lost", "shop")])).toBeNull();
      expect(await count()).toBe(2);
    });
  });
