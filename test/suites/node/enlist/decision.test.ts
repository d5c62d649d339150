/** A part on the route `own` asks PostgreSQL whether it has committed, also while no connection can be had. */

import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { PgDecisions } from "../../../../node/enlist/routes/postgres/decisions.ts";
import { watchWarnings } from "../../../node/enlist/globals.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { callee } from "../../../support/enlist/callee.ts";
import { sharedServer } from "../../../support/enlist/servers.ts";

/** Skips the pauses between the questions, and no others in this process. */
function skipPauses(): void {
  const { setTimeout: delay } = timers;
  const spy = vi
    .spyOn(timers, "setTimeout")
    .mockImplementation((ms, ...rest) =>
      delay(new Error("caller").stack?.includes("core/decision.ts") ? 0 : ms, ...rest),
    );
  syncBuiltinESMExports();
  onTestFinished(() => (spy.mockRestore(), syncBuiltinESMExports()));
}

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  const server = sharedServer("postgres");

  test.each([
    [59, "COMMIT", true],
    [59, "ROLLBACK", false],
    [200, "COMMIT", true],
  ])("if %i questions in a row fail, twice, a %s is told as %j", async (failures, ending, told) => {
    const [part, asking] = [await callee(server().urlOf("postgres")), await callee(server().urlOf("postgres"))];
    await part.db.query("BEGIN");
    const [{ number }] = (await part.db.query("SELECT txid_current() AS number")).rows;
    let questions = 0;
    const take = async () => {
      questions += 1;
      if (questions % (failures + 1) > 0) throw new Error("no connection");
      if (questions > failures + 1) await part.db.query(ending);
      return asking.db;
    };
    skipPauses();
    const warnings = watchWarnings();
    const decisions = new PgDecisions({ take, give: () => undefined });
    expect(await decisions.hasCommitted({ number, joinedMs: 0, isDurable: true }, "c.0001.00000001")).toBe(told);
    expect(warnings()).toEqual([expect.stringMatching(/^NEMCON_DECISION_DELAYED .*c\.0001\.00000001/)]);
  });
});
