/** A coordinator with TLS in this process, and callers with certificates of any lifetime. They end with the test. */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { onTestFinished } from "vitest";
import { makeCertificates } from "../../cli/certificates/make.ts";
import { grpcDial } from "../../node/client/connection/connection.ts";
import { serveCoordinator } from "../../coordinator/index.ts";
import { openLog } from "../../runtime/base/telemetry/logs/index.ts";
import { securityOf } from "../../runtime/net/index.ts";
import { freshDirectory } from "../cli/nemcon.ts";

export const DAY_MS = 86_400_000;

export async function securedCoordinator() {
  const directory = freshDirectory();
  const issue = async (name: string, days: number, folder = directory) => {
    await makeCertificates(folder, [{ name, hosts: [], isNode: name === "c1" }], { days, renew: true });
    const authority = join(directory, "authority.pem");
    return { certificate: join(folder, `${name}.pem`), key: join(folder, `${name}.key`), authority };
  };
  const tls = await issue("c1", 365);
  const lines: string[] = [];
  const { log } = openLog({ level: "warn", bindings: {}, stream: { write: (line) => void lines.push(line) } });
  const server = await serveCoordinator(
    { node: "c1", directory: join(directory, "c1"), listen: "127.0.0.1:0", tls },
    { log },
  );
  onTestFinished(() => server.close());
  const metrics = async (): Promise<string> => {
    const files = { cert: readFileSync(tls.certificate), key: readFileSync(tls.key), ca: readFileSync(tls.authority) };
    const [response] = await once(get(`https://${server.address}/metrics`, { ...files, agent: false }), "response");
    return text(response as IncomingMessage);
  };
  return {
    issue,
    metrics,
    logged: (words: string) => lines.filter((line) => line.includes(words)),
    daysLeft: async () => {
      const samples = (await metrics()).matchAll(/^nemcon_caller_certificate_\w+\{caller="(\w+)"\} (\d+)/gm);
      return Object.fromEntries(
        samples.map(([, name, end]) => [name, Math.round((Number(end) * 1_000 - Date.now()) / DAY_MS)]),
      );
    },
    caller: async (days: number, folder?: string) => {
      const security = securityOf({ tls: await issue("shop", days, folder), plaintext: "refused" });
      const dial = async () => {
        const connection = await grpcDial(security)(server.address, new AbortController().signal);
        onTestFinished(() => connection?.close());
        return connection;
      };
      return { dial, identity: security.identity };
    },
  };
}
