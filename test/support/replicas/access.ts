/** How a test reaches its servers: without TLS, or with a caller's certificate. */

import { readFileSync } from "node:fs";
import { request as plainRequest, type IncomingMessage } from "node:http";
import { request as secureRequest } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect, type Client, type ConnectOptions } from "../../../node/client/index.ts";
import type { TlsFiles } from "../../../runtime/net/index.ts";
import { RECOVERY_MS } from "../processes/processes.ts";

export class Access {
  private readonly tls: TlsFiles | null;

  constructor(tls: TlsFiles | null = null) {
    this.tls = tls;
  }

  /** @param folder what `nemcon certificates` has written */
  static of(caller: string, folder: string): Access {
    return new Access({
      authority: join(folder, "authority.pem"),
      certificate: join(folder, `${caller}.pem`),
      key: join(folder, `${caller}.key`),
    });
  }

  connect(addresses: string | readonly string[], options: ConnectOptions): Client {
    return connect(addresses, { ...options, ...(this.tls && { tls: this.tls }) });
  }

  /** Sends a GET, or a POST with a body, on a connection of its own. Node's `fetch` takes no certificate. */
  async request(address: string, path: string, timeoutMs = RECOVERY_MS, body?: object) {
    const { tls } = this;
    const options = {
      agent: false,
      method: body === undefined ? "GET" : "POST",
      headers: { "content-type": "application/json" },
      signal: AbortSignal.timeout(timeoutMs),
      ...(tls && { ca: readFileSync(tls.authority), cert: readFileSync(tls.certificate), key: readFileSync(tls.key) }),
    };
    const request =
      tls === null
        ? plainRequest(`http://${address}${path}`, options)
        : secureRequest(`https://${address}${path}`, options);
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request.on("response", resolve).on("error", reject).end(JSON.stringify(body));
    });
    return { isOk: response.statusCode! < 300, text: await text(response) };
  }
}
