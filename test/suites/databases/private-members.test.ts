/** A driver without one of the undocumented members that the servers use is refused at the first connection. */

import { readFileSync } from "node:fs";
import { createConnection } from "mariadb";
import { Client, Connection } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { checkPgClient, mariadbWireOf, withMariadbSocket } from "../../../runtime/databases/drivers/private-members.ts";
import { isMissing, type DatabaseServer } from "../../support/database-servers.ts";
import { onEmptyServer } from "./empty-server.ts";
import { ownershipAt } from "./sql-parts.ts";

const { devDependencies } = JSON.parse(readFileSync(new URL("../../../package.json", import.meta.url), "utf8")) as {
  readonly devDependencies: Readonly<Record<string, string>>;
};
const refusal = (driver: string, member: string): RegExp =>
  new RegExp(`lacks \\S*${member}.* tested with .* npm install ${driver}@${devDependencies[driver]} `);

/** Removes a member until the test ends. */
function remove(target: object, member: string): void {
  const descriptor = Object.getOwnPropertyDescriptor(target, member) ?? expect.unreachable();
  Reflect.deleteProperty(target, member);
  onTestFinished(() => void Object.defineProperty(target, member, descriptor));
}

async function fatalErrorAt(url: string): Promise<string | undefined> {
  const { ownership, fatal } = ownershipAt(url);
  await ownership.check().catch(() => undefined);
  return fatal[0]?.message;
}

test.each(["connection", "processID", "connectionParameters"])("a client of pg without %s is refused", (member) => {
  const client = new Client();
  remove(client, member);
  expect(() => checkPgClient(client)).toThrow(refusal("pg", member));
});

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  let server: DatabaseServer;
  onEmptyServer("postgres", async (empty) => (server = empty));

  test("a participant stops if its driver can't write a pipeline", async () => {
    remove(Connection.prototype, "close");
    expect(await fatalErrorAt(server.urlOf("postgres"))).toMatch(refusal("pg", "close"));
  });
});

describe.skipIf(isMissing("mariadb"))("on mariadb", () => {
  let server: DatabaseServer;
  onEmptyServer("mariadb", (empty) => (server = empty).create("shop"));

  async function connected() {
    const connection = await createConnection(server.urlOf("shop"));
    onTestFinished(() => connection.end());
    return connection;
  }

  test("a participant stops if its driver hides the socket", async () => {
    remove(Object.getPrototypeOf(await connected()) as object, "__tests");
    expect(await fatalErrorAt(server.urlOf("shop"))).toMatch(refusal("mariadb", "__tests"));
  });

  test.each(["clientCapabilities", "serverCapabilities"])("a connection without %s is refused", async (member) => {
    const connection = await connected();
    remove(connection.info ?? {}, member);
    expect(() => mariadbWireOf(connection)).toThrow(refusal("mariadb", member));
  });

  test("a driver that opens its socket later is refused, and that connection is ended", async () => {
    const connection = await connected();
    expect(() => withMariadbSocket(async () => connection)).toThrow(refusal("mariadb", "a socket"));
    await expect.poll(() => connection.isValid()).toBe(false);
  });
});
