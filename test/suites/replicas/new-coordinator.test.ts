/** A coordinator that is added answers as the others do. */

import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { replicas } from "../../support/replicas/replicas.ts";

test.skipIf(isMissing("postgres"))("a participant that only the store knows is unreachable, not unknown", async () => {
  const server = await startServer("postgres");
  onTestFinished(() => server.close());
  await server.create("shop");
  const [group, url] = [replicas(), server.urlOf("shop")];
  const coordinator = await group.add("c", "coordinator", "--journal", url);
  const places = ["--database", url, "--journal", url, "--coordinators", coordinator.address];
  const shop = await group.add("shop", "participant", "--node", "shop", ...places);
  await shop.start();
  await group.activeOf([shop]);
  await shop.kill();
  await coordinator.start();
  const client = connect(coordinator.address, { retryBudget: { ratio: 0, reserve: 0 } });
  onTestFinished(() => client.close());
  for (const [participant, reason] of Object.entries({
    shop: "PARTICIPANT_UNREACHABLE",
    shpo: "UNKNOWN_PARTICIPANT",
  })) {
    const branches = [{ participant, operations: [{ sql: "SELECT 1" }] }];
    await expect(client.submit({ branches })).rejects.toMatchObject({ reason });
    await expect(client.query(participant, "SELECT 1")).rejects.toMatchObject({ reason });
  }
});
