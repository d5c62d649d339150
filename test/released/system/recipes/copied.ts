/** Users' copies of a recipe keep working with every later server. */

import { expect, onTestFinished, test } from "vitest";
import { sharedPartsSite } from "../../../contract/parts.ts";
import { sharedCoordinator, sharedServer } from "../../../integration/databases/enlist/servers.ts";
import { sendJoined, type Caller } from "../../../orm/frameworks/joined.ts";
import { startApplication, type Framework } from "../../../orm/frameworks/launch.ts";
import { isMissing } from "../../../support/database-servers.ts";

export function testCopiedRecipe(framework: Framework): void {
  async function commitAndAbort(site: Caller & { readonly url: string }, database: string): Promise<void> {
    const application = await startApplication(framework, database, site.url, { env: { COPIED_RECIPE: "1" } });
    onTestFinished(async () => void (await application.close()));
    for (const [n, commits] of [
      [1, false],
      [2, true],
    ] as const) {
      const steps = [`INSERT INTO seen VALUES (${n})`, `AFTER COMMIT LOG committed ${n}`, `ON ABORT LOG aborted ${n}`];
      const outcome = commits ? "committed" : "aborted";
      expect(await sendJoined(site, application, steps, () => commits)).toMatchObject({ status: 200, outcome });
      await expect.poll(() => application.log()).toContain(`${outcome} ${n}`);
    }
  }

  const parts = sharedPartsSite();
  test("the last copied recipe commits and aborts on SQLite", async () => {
    await commitAndAbort(parts(), parts().file);
    await expect.poll(() => parts().judge.prepare("SELECT n FROM seen").pluck().all()).toEqual([2]);
  });

  if (isMissing("postgres")) return;
  const [server, coordinator] = [sharedServer("postgres"), sharedCoordinator()];
  test("the last copied recipe commits and aborts on PostgreSQL", async () => {
    const participant = `copied${framework}`;
    await server().create(participant, "CREATE TABLE seen (n int)");
    const database = server().urlOf(participant);
    const served = await coordinator().serve(participant, { database });
    onTestFinished(() => served.close());
    await commitAndAbort({ ...served, participant }, database);
    await expect.poll(() => server().sql(participant, "SELECT n FROM seen")).toEqual([["2"]]);
  });
}
