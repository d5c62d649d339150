/** The logs that released versions have written into PostgreSQL are served by today's replicas. */

import { globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { makeSharedFixture, REQUEST, startOver, type SharedFixture } from "../data/shared-log.ts";
import { replicas } from "../../support/replicas/replicas.ts";

const files = globSync(join(import.meta.dirname, "../data/shared-logs/*.json"));

const release = process.env["RELEASE"];
if (release !== undefined)
  test(`the fixture of ${release} is made`, async () => {
    const server = await startServer("postgres");
    onTestFinished(() => server.close());
    await expect(makeSharedFixture(replicas(), server, release)).resolves.toBeUndefined();
  });

test.skipIf(isMissing("postgres")).for(files.map((file) => ({ file, version: basename(file, ".json") })))(
  "the outcome, key and message of $version are there",
  async ({ file }) => {
    const { statements, transaction } = JSON.parse(readFileSync(file, "utf8")) as SharedFixture;
    const [server, group] = [await startServer("postgres"), replicas()];
    onTestFinished(() => server.close());
    await server.create("shop", ...statements);
    const address = await startOver(group, server.urlOf("shop"));
    const client = connect(address);
    onTestFinished(() => client.close());
    expect(await client.submit(REQUEST)).toMatchObject({ kind: "committed", transaction });
    expect((await client.transaction(transaction)).state).toBe("committed");
    const read = await fetch(`http://${address}/v1/messages/placed?at=shop`);
    expect(await read.json()).toMatchObject({ messages: [{ body: "né" }] });
    expect(await server.sql("shop", "TABLE entry")).toEqual([["1"]]);
  },
);
