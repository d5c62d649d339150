/** Each way of logging in to a real NATS server, and that a wrong one stops the relay. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect, credsAuthenticator, nkeys, type NodeConnectionOptions } from "@nats-io/transport-node";
import { describe, expect, onTestFinished, test } from "vitest";
import { makeCertificates } from "../../../cli/certificates/make.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { openTarget, type Access } from "../../../sidecar/relay/index.ts";
import { freshDirectory } from "../../cli/nemcon.ts";
import { natsProgram, NatsServer } from "../../support/nats.ts";
import { messageAt, onlyLane, signal, source } from "./messages.ts";

const program = natsProgram();

/** @returns what becomes of a relay: its first answer that is no acceptance */
async function withServer(configuration: string, login: NodeConnectionOptions) {
  const nats = new NatsServer(program ?? "", (await freePorts(1))[0] ?? 0);
  onTestFinished(() => nats.close());
  await nats.start(configuration);
  const connection = await connect({ servers: nats.address, ...login });
  await (await jetstreamManager(connection)).streams.add({ name: "SHOP", subjects: ["orders"] });
  await connection.close();
  return async (start: string, access: Access = {}): Promise<string> => {
    const target = openTarget(start + nats.address, { source, access });
    const first = await target.check();
    const answer = first.kind === "accepted" ? await target.deliver(messageAt(1), onlyLane, signal) : first;
    await target.close();
    expect(JSON.stringify([answer, target.address])).not.toContain("hush");
    return answer.kind;
  };
}

type Keys = ReturnType<typeof nkeys.createUser>;

function jwt(issuer: Keys, subject: Keys, nats: object): string {
  const claims = { iss: issuer.getPublicKey(), sub: subject.getPublicKey(), nats: { version: 2, ...nats } };
  const parts = [{ typ: "JWT", alg: "ed25519-nkey" }, claims];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${Buffer.from(issuer.sign(Buffer.from(signed))).toString("base64url")}`;
}

describe.skipIf(program === null)("NATS takes", () => {
  test("a token, and a server without TLS is refused where TLS is asked for", async () => {
    const relay = await withServer('authorization { token: "hush" }', { token: "hush" });
    expect(await relay("nats://", { token: "hush" })).toBe("accepted");
    expect(await relay("nats://hush@")).toBe("accepted");
    expect(await relay("nats://", { token: "hush-not" })).toBe("final");
    expect(await relay("tls://hush@")).toBe("final");
  });

  test("a password over TLS, with certificates on both sides", async () => {
    const directory = freshDirectory();
    await makeCertificates(directory, [{ name: "nats", hosts: ["127.0.0.1"], isNode: true }], {
      days: 1,
      renew: false,
    });
    const [caFile = "", certFile = "", keyFile = ""] = ["authority.pem", "nats.pem", "nats.key"].map((file) =>
      join(directory, file),
    );
    const relay = await withServer(
      `authorization { user: ada, password: "hush@" }
       tls { ca_file: "${caFile}", cert_file: "${certFile}", key_file: "${keyFile}", verify: true, timeout: 60 }`,
      { user: "ada", pass: "hush@", tls: { caFile, certFile, keyFile } },
    );
    const own = { certificateFile: certFile, keyFile };
    expect(await relay("tls://ada:hush%40@", { ...own, authorityFile: caFile })).toBe("accepted");
    expect(await relay("nats://ada@", { ...own, authorityFile: caFile, password: "hush@" })).toBe("accepted");
    expect(await relay("tls://ada:hush%40@", own)).toBe("final");
  });

  test("a credentials file", async () => {
    const [operator, system, account] = [nkeys.createOperator(), nkeys.createAccount(), nkeys.createAccount()];
    const unlimited = { subs: -1, data: -1, payload: -1 };
    const limits = { ...unlimited, conn: -1, imports: -1, exports: -1, wildcards: true };
    const storage = { mem_storage: -1, disk_storage: -1, streams: -1, consumer: -1 };
    const user = nkeys.createUser();
    const block = (name: string, text: string): string => `-----BEGIN ${name}-----\n${text}\n------END ${name}------\n`;
    const credentials =
      block("NATS USER JWT", jwt(account, user, { type: "user", ...unlimited })) +
      block("USER NKEY SEED", Buffer.from(user.getSeed()).toString());
    const credentialsFile = join(freshDirectory(), "relay.creds");
    writeFileSync(credentialsFile, credentials);
    const relay = await withServer(
      `operator: "${jwt(operator, operator, { type: "operator" })}"
       system_account: ${system.getPublicKey()}
       resolver: MEMORY
       resolver_preload {
         ${system.getPublicKey()}: "${jwt(operator, system, { type: "account", limits })}"
         ${account.getPublicKey()}: "${jwt(operator, account, { type: "account", limits: { ...limits, ...storage } })}"
       }`,
      { authenticator: credsAuthenticator(Buffer.from(credentials)) },
    );
    expect(await relay("nats://", { credentialsFile })).toBe("accepted");
    expect(await relay("nats://")).toBe("final");
    writeFileSync(credentialsFile, "hush");
    await expect(relay("nats://", { credentialsFile })).rejects.toMatchObject({ reason: "CONFIG_UNREADABLE" });
  });
});
