/** What the examples need to run and to fail: a cluster, programs that can be killed, and a proxy that kills them. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect } from "nemcon";

/** Databases and logs. */
export const directory = mkdtempSync(join(tmpdir(), "nemcon-example-"));
const nemcon = fileURLToPath(new URL("bin/nemcon.cjs", import.meta.resolve("nemcon/package.json")));
const running = new Set<ChildProcess>();

export class Program {
  /** The first line of its output, where a server says its address; empty if it ended without one. */
  firstLine!: Promise<string>;
  ended!: Promise<unknown>;
  private child!: ChildProcess;
  private readonly command: string[];

  constructor(file: string, ...options: string[]) {
    this.command = [resolve(import.meta.dirname, file), ...options];
    this.start();
  }

  start(): void {
    const log = openSync(join(directory, `${basename(this.command[0])}.log`), "a");
    // Ctrl-C is to reach only this process, which then stops the others.
    const child = spawn(process.execPath, this.command, { detached: true, stdio: ["ignore", "pipe", log] });
    running.add(child);
    this.child = child;
    this.ended = once(child, "exit").then(() => running.delete(child));
    const lines = createInterface(child.stdout as Readable);
    this.firstLine = Promise.race([once(lines, "line"), once(lines, "close")]).then(([line = ""]) => String(line));
  }

  async kill(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.ended;
  }
}

export async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await holds())) await setTimeout(50);
}

interface Topic {
  topic: string;
  last: number;
  messages: number;
  consumers: { behind: number }[];
}

/** Runs `nemcon dev`. @param participants by name, an SQLite schema or the address of an application */
export async function startCluster(participants: Record<string, string | URL>) {
  const options = Object.entries(participants).flatMap(([name, database]) => {
    if (database instanceof URL) return ["--participant", `${name}=${database.href}`];
    writeFileSync(join(directory, `${name}.sql`), database);
    return ["--participant", `${name}=${join(directory, `${name}.sql`)}`];
  });
  const small = ["--coordinators", "1", "--acceptors", "0", "--port", "0", "--directory", join(directory, "data")];
  const ready = await new Program(nemcon, "dev", "--json", ...small, ...options).firstLine;
  const [address] = (JSON.parse(ready || "{}") as { coordinators?: string[] }).coordinators ?? [];
  if (address === undefined) throw new Error(`The cluster has not started. ${ready}`);
  process.env.NEMCON_COORDINATORS = address;

  /** Waits until the topic has no delayed message, which has no position yet, and its consumer has taken all others. */
  const drained = (at: string, topic: string) =>
    until(async () => {
      const response = await fetch(`http://${address}/v1/messages?at=${at}`);
      const { topics } = (await response.json()) as { topics: Topic[] };
      const found = topics.find((each) => each.topic === topic);
      return found !== undefined && found.messages <= found.last && found.consumers[0]?.behind === 0;
    });
  return { client: connect(address, { defaultTimeoutMs: 60_000 }), drained };
}

/** @param handle null: the connection breaks @returns the server's URL */
export async function serve(handle: (request: IncomingMessage) => Promise<Response | null>): Promise<string> {
  const server = createServer((request, response) => {
    void handle(request)
      .then(async (answer) => {
        if (answer === null) return response.destroy();
        const failure = answer.headers.get("Nemcon-Failure");
        return response.writeHead(answer.status, failure ? { "Nemcon-Failure": failure } : {}).end(await answer.text());
      })
      .catch(() => response.destroy());
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** When the service has done the next request with this path, a program is killed and started again, and the answer is lost. */
export interface Fault {
  after: string;
  kill: Program;
  /** What happens while the program is down. */
  meanwhile?: () => Promise<unknown>;
}

/** One address for a service, however often it restarts. `calls` are the paths of its POSTs since the last `expect`. */
export async function proxy(service: Program) {
  const calls: string[] = [];
  let faults: Fault[] = [];
  let [underWay, isAnswerLost] = [0, false];
  const forward = async (request: IncomingMessage) => {
    const { method, url = "/" } = request;
    const headers = { "Nemcon-Ticket": String(request.headers["nemcon-ticket"] ?? "") };
    const body = method === "POST" ? { body: await text(request) } : {};
    const answer = await fetch(`${await service.firstLine}${url}`, { method, headers, ...body });
    if (method !== "POST") return answer;
    calls.push(url.slice(1));
    const fault = faults.find(({ after }) => url === `/${after}`);
    faults = faults.filter((other) => other !== fault);
    isAnswerLost = fault !== undefined;
    if (fault === undefined) return answer;
    await fault.kill.kill();
    await fault.meanwhile?.();
    fault.kill.start();
    return null;
  };
  return {
    url: await serve((request) => ((underWay += 1), forward(request).finally(() => (underWay -= 1)))),
    calls,
    expect(next: Fault[]): void {
      [faults, calls.length] = [next, 0];
    },
    /** Whether no request is under way, or still to come. */
    isQuiet: () => underWay === 0 && !isAnswerLost && faults.length === 0,
  };
}

/** Prints the rows, and the verdict if each is right. */
export function report<Row extends { case: string }>(rows: Row[], verdict: string, isRight: (row: Row) => boolean) {
  console.table(Object.fromEntries(rows.map(({ case: name, ...rest }) => [name, rest])));
  if (rows.every(isRight)) console.log(verdict);
  return rows.every(isRight);
}

/** Runs an example, stops all that it has started, and exits with 0 if it returned true. */
export async function runExample(example: () => Promise<boolean>): Promise<never> {
  // One may have been started while the others stopped.
  process.once("exit", () => running.forEach((child) => child.kill()));
  const interrupted = Promise.race(["SIGINT", "SIGTERM", "SIGHUP"].map((signal) => once(process, signal)));
  const isRight = await Promise.race([example(), interrupted.then(() => null)]).catch((error: unknown) => {
    console.error(String(error));
    return false;
  });
  await Promise.all([...running].map((child) => (child.kill(), once(child, "exit"))));
  if (isRight === false) console.error(`Something is wrong: the databases and logs are in ${directory}.`);
  else rmSync(directory, { recursive: true });
  process.exit(isRight === true ? 0 : 1);
}
