/** Eloquent adds the time of the change to a relative update, and the guard must not take that for a stored value. */

import { describe, expect, onTestFinished, test } from "vitest";
import { sharedCoordinator, sharedServer } from "../../../support/enlist/servers.ts";
import { sendJoined } from "../../../support/frameworks/joined.ts";
import { isFrameworkMissing, startApplication } from "../../../support/frameworks/launch.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { eventually } from "../../../support/processes/processes.ts";

const TAKE = String.raw`EVAL $model = new class extends Illuminate\Database\Eloquent\Model { protected $table = 'items'; };
  return $model->newQuery()->find(1)->decrement('free');`;
/** The guard's first attempt waits for a millisecond, which does not count. */
const WAITERS = "SELECT 1 FROM pg_locks WHERE NOT granted AND waitstart < clock_timestamp() - interval '5 ms'";

describe.skipIf(isFrameworkMissing("laravel") || isMissing("postgres"))("Laravel", () => {
  const [server, coordinator] = [sharedServer("postgres"), sharedCoordinator()];

  test("a model's decrement waits for a hot row, and loses no conflict", async () => {
    const participant = "laravelhot";
    const items = "CREATE TABLE items (id int PRIMARY KEY, free int, updated_at timestamp)";
    await server().create(participant, items, "INSERT INTO items VALUES (1, 10)");
    const database = server().urlOf(participant);
    const served = await coordinator().serve(participant, { database, "times.lockWaitMs": "60000" });
    const application = await startApplication("laravel", database, served.url);
    onTestFinished(async () => void (await Promise.all([application.close(), served.close()])));
    const take = (decide?: () => Promise<boolean>) =>
      sendJoined({ ...served, participant }, application, [TAKE], decide);

    let second: ReturnType<typeof take> | undefined;
    const first = await take(async () => {
      second = take();
      await eventually("the second request waits", async () => (await server().sql(participant, WAITERS)).length > 0);
      return true;
    });
    expect([first, await second]).toMatchObject([{ outcome: "committed" }, { outcome: "committed", failure: null }]);
    await eventually("the decision is applied", async () => served.isIdle());
    const left = await server().sql(participant, "SELECT free FROM items WHERE updated_at IS NOT NULL");
    expect(String(left)).toBe("8");
  });
});
