/** What a caller learns if the server refuses the participant's look at a part. */

import { describe, expect, test } from "vitest";
import { isMissing } from "../../../support/database-servers.ts";
import { sharedSites } from "../../../support/databases/xa-site.ts";

describe.skipIf(isMissing("mysql"))("on MySQL", () => {
  const { site } = sharedSites("mysql");

  test.for(["2pc", "3pc"])("under %s, a lasting failure is not called retryable", async (protocol) => {
    const { client, name, sql } = await site(`under${protocol}`);
    const rename = (from: string, to: string) => sql(`ALTER TABLE nemcon_tickets RENAME COLUMN ${from} TO ${to}`);
    const tx = await client.begin({ protocol });
    await tx.on(name).invite(() => rename("state", "other"));
    const outcome = await tx.commit();
    await rename("other", "state");
    expect(outcome).toMatchObject({
      kind: "aborted",
      reason: "STATEMENT_FAILED",
      retryable: false,
      detail: expect.stringContaining("Unknown column 'state'"),
    });
  });
});
