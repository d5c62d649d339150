/**
 * A stack has one small application, which is both the order service and the stock service.
 *
 * - `POST /stock?number=7&accounts=1,2` reads, updates and notes each account, in one local transaction.
 * - `POST /orders?number=7&accounts=3,4&stock=1,2` does the same, and then calls the stock service. It may also have a
 *   `key`, and with `fails` it throws after its call.
 * - The variables `WAY`, `PORT`, `DATABASE` and `STOCK` say how it commits, where it listens, and what it connects to.
 * - Under manual two-phase commit, `POST /finish?number=7&op=commit` ends the stock service's part, and the variable
 *   `STORE` names the database to which decisions are forced.
 */

import { hash } from "node:crypto";
import { cpSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Need } from "../harness/case.ts";
import type { Stage } from "../harness/stage.ts";

/** `plain` has no nemcon and is not atomic. `peer` has another coordinator. `manual` has two-phase commit in its own code. */
export type StackWay = "plain" | "code" | "proxy" | "peer" | "manual";

export interface StackService {
  /** Of its process. */
  readonly name: string;
  readonly way: StackWay;
  readonly port: number;
  readonly database: URL;
}

export interface Stack {
  readonly name: string;
  readonly title: string;
  readonly needs: readonly Need[];
  /** Builds what the service needs. @returns its command */
  readonly command: (stage: Stage, service: StackService) => string[] | Promise<string[]>;
  /** Whether its calls behind the proxy go straight to the stock service, and not to a port of the sidecar. */
  readonly callsDirectly?: boolean;
  readonly peer?: StackPeer;
  /** Its application has the way `manual`. The rate is about half of what nemcon reaches on two cores. */
  readonly manual?: { readonly perSecond: number };
}

export interface StackPeer {
  readonly name: string;
  readonly title: string;
  readonly needs: readonly Need[];
  /** The ratio to it that nemcon should reach. Default: there is none. */
  readonly target?: number;
  /** Further ones, in both databases. */
  readonly tables?: readonly string[];
  /** Starts its server, whose `host:port` the services get in the variable `PEER`. @returns the server's process id */
  readonly start: (stage: Stage, port: number) => Promise<number>;
}

/** The folder of the clone, or of the installed package. Both have the applications and each language's package. */
export const packageRoot = fileURLToPath(
  new URL(import.meta.url.endsWith(".ts") ? "../../../" : "../../../../", import.meta.url),
);

export const stackFile = (...path: string[]): string => join(packageRoot, "lab", "bench", "stacks", ...path);

/**
 * Runs a command in a copy of some files, and keeps the result until one of them changes. The folder appears whole, so
 * that runs can share it.
 *
 * @param patterns of the files, below `from`
 */
export function built(
  stage: Stage,
  name: string,
  from: string,
  patterns: string[],
  command: string[],
): Promise<string> {
  return stage.once(`build ${name}`, async () => {
    const files = globSync(patterns, { cwd: from }).toSorted();
    const content = [...command, ...files, ...files.map((file) => readFileSync(join(from, file), "utf8"))];
    const cache = join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "nemcon-bench");
    const kept = join(cache, `${name}-${hash("sha256", content.join("\0")).slice(0, 12)}`);
    if (existsSync(kept)) return kept;
    stage.plan.progress(`building ${name}, which is kept in ${cache}`);
    mkdirSync(cache, { recursive: true });
    const directory = mkdtempSync(`${kept}-`);
    stage.atEnd(() => rmSync(directory, { recursive: true, force: true }));
    for (const file of files) cpSync(join(from, file), join(directory, file));
    await stage.processes.command(`build-${name}`, command, { directory });
    // Another run may have been first.
    if (!existsSync(kept)) renameSync(directory, kept);
    return kept;
  });
}
