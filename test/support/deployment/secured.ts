/** Servers with TLS, each on an address of its own, and callers with certificates or tokens. */

import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import SqliteDatabase from "better-sqlite3";
import { makeCertificates } from "../../../cli/certificates/make.ts";
import type { TlsFiles } from "../../../runtime/net/index.ts";
import { launch } from "../launch.ts";

export interface Started {
  readonly address: string;
  /** Why it has not started. */
  readonly error?: { readonly reason: string; readonly message: string };
}

export interface Answer {
  readonly status: number;
  readonly text: string;
}

/** What a caller shows over HTTP. */
export interface Shown {
  /** The name in its certificate. */
  readonly certificate?: string;
  readonly token?: string;
}

export class SecuredNodes {
  readonly directory = mkdtempSync(join(tmpdir(), "nemcon-tls-"));
  readonly certs = join(this.directory, "certs");
  private readonly children: ChildProcess[] = [];

  /** @param nodes the host of each node */
  async certify(nodes: Readonly<Record<string, string>>, callers: readonly string[]): Promise<void> {
    const holders = Object.entries(nodes).map(([name, host]) => ({ name, hosts: [host], isNode: true }));
    const others = callers.map((name) => ({ name, hosts: [], isNode: false }));
    await makeCertificates(this.certs, [...holders, ...others], { days: 1, renew: false });
  }

  tlsOf(name: string, authority = this.certs): TlsFiles {
    return {
      certificate: join(this.certs, `${name}.pem`),
      key: join(this.certs, `${name}.key`),
      authority: join(authority, "authority.pem"),
    };
  }

  createDatabase(name: string): void {
    const database = new SqliteDatabase(join(this.directory, `${name}.db`));
    database.exec("CREATE TABLE account (id INTEGER PRIMARY KEY, n INTEGER); INSERT INTO account VALUES (1, 0)");
    database.close();
  }

  /** Starts a server with the certificate of `holder`. Resolves with its first line: it is ready, or has an error. */
  async start(
    role: string,
    node: string,
    host: string,
    more: readonly string[],
    holder = node,
    onLog: (line: string) => void = () => undefined,
  ): Promise<Started> {
    const { certificate, key, authority } = this.tlsOf(holder);
    const tls = [`--tls-certificate=${certificate}`, `--tls-key=${key}`, `--tls-authority=${authority}`];
    const own = ["--node", node, "--listen", `${host}:0`, "--wal-extend-bytes=1048576"];
    const { child, line } = launch([role, ...own, ...tls, ...more, "--json"], { cwd: this.directory });
    this.children.push(child);
    createInterface(child.stderr).on("line", onLog);
    return JSON.parse(await line()) as Started;
  }

  /** Asks over HTTP. null: there was no connection. */
  ask(address: string, path: string, { certificate: name, token }: Shown, body?: string): Promise<Answer | null> {
    const { certificate, key, authority } = this.tlsOf(name ?? "");
    const own = name === undefined ? {} : { cert: readFileSync(certificate), key: readFileSync(key) };
    const headers = {
      "Content-Type": "application/json",
      ...(token === undefined ? {} : { Authorization: `Bearer ${token}` }),
    };
    return new Promise((resolve) => {
      const options = { ca: readFileSync(authority), ...own, headers, method: body === undefined ? "GET" : "POST" };
      const asked = request(`https://${address}${path}`, options, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (part: string) => (text += part));
        response.once("end", () => resolve({ status: response.statusCode ?? 0, text }));
        // Events have no end.
        if (response.headers["content-type"] === "text/event-stream") asked.destroy();
        response.once("error", () => resolve({ status: response.statusCode ?? 0, text }));
      });
      asked.once("error", () => resolve(null)).end(body);
    });
  }

  async close(): Promise<void> {
    await Promise.all(
      this.children.map(async (child) => {
        const ended = child.exitCode === null ? once(child, "close") : null;
        child.kill("SIGTERM");
        await ended;
      }),
    );
    rmSync(this.directory, { recursive: true, force: true });
  }
}
