/** The contract in Spring on PostgreSQL. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe } from "vitest";
import { describeFailedEndings, overFaultyWire } from "../../contract/failed-endings.ts";
import { startPuppet } from "../../contract/puppet.ts";
import { testRaces } from "../../contract/races.ts";
import { describeContract, sharedStages, shareOf, type StartPuppet } from "../../contract/suite.ts";
import { isMissing } from "../../support/database-servers.ts";
import { javaOrms } from "../../support/orms.ts";

const start: StartPuppet = async (url, { participant }, NEMCON_URL) => {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-puppet-"));
  const java = await javaOrms(folder, [join(import.meta.dirname, "Puppet.java")]);
  const sidecar = { NEMCON_URL, NEMCON_PARTICIPANT: participant };
  const puppet = await startPuppet([...java, "contract.Puppet", url, "{}"], folder, sidecar);
  return { ...puppet, close: () => puppet.close().finally(() => rmSync(folder, { recursive: true })) };
};

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const stage = sharedStages("postgres")("spring", overFaultyWire(start), { outbox: "outbox" });
  describeContract(stage, "spring", shareOf("postgres"));
  describeFailedEndings(stage);
  testRaces(stage, "spring");
});
