/** Space for the traces of a comparison. On a full disk servers refuse transactions, and their traces have gaps. */

import { existsSync, statfsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { usage } from "../../runtime/base/errors/index.ts";

/** What the traces and databases of a transaction take, in bytes. */
const TRANSACTION_BYTES = 16 * 1_024;
const MIB = 2 ** 20;
/** A comparison ends before less than this is left. */
const RESERVE_MIB = 64;
const POSTGRES_MIB = 64;
const CHECK_MS = 100;

/** The disk under a directory, which need not exist yet. */
export class TraceDisk {
  private readonly path: string;

  constructor(directory: string) {
    let existing = resolve(directory);
    while (!existsSync(existing)) existing = dirname(existing);
    this.path = existing;
  }

  /** @throws NemconError USAGE if so many transactions would fill it */
  checkFor(transactions: number, postgresServers = 0): void {
    const neededMiB =
      Math.ceil((transactions * TRANSACTION_BYTES) / MIB) + postgresServers * POSTGRES_MIB + RESERVE_MIB;
    if (neededMiB > this.freeMiB)
      throw usage(
        `The traces of this comparison need some ${neededMiB} MiB, and ${this.path} has ${this.freeMiB} left. ${ADVICE}`,
      );
  }

  /** Calls `full` once if the space runs out. @returns a function that ends the watch */
  watch(full: (what: string) => void): () => void {
    const timer = setInterval(() => {
      if (this.freeMiB >= RESERVE_MIB) return;
      clearInterval(timer);
      full(`Stopped, since ${this.path} has no space left for traces. ${ADVICE}`);
    }, CHECK_MS);
    return () => clearInterval(timer);
  }

  private get freeMiB(): number {
    const { bavail, bsize } = statfsSync(this.path);
    return Math.floor((bavail * bsize) / MIB);
  }
}

const ADVICE = "Choose another disk with --directory, or a lower --rate.";
