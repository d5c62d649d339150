/**
 * A process that wants a lock many times at once: `node lock-holder.ts '{"address": …}'`. Each holder writes its token down
 * twice, under a fence. Between the two, every so often, it stops the whole process, until the test continues it.
 */

import { connect, NemconError, type HeldLock, type Outcome } from "../../../../node/client/index.ts";

export interface LockHolderOptions {
  readonly address: string;
  /** The participants that keep the lock and the written tokens. */
  readonly at: string;
  readonly writesAt: string;
  readonly holders: number;
  readonly keepMs: number;
  /** The process stops at each token that this number divides. */
  readonly stopsAt: number;
}

/** A line of stdout: a token was written down, or refused. */
export interface LockHolderLine {
  readonly token: number;
  readonly step: "first" | "second";
  /** committed, or why it was aborted. */
  readonly outcome: string;
  readonly isStopped: boolean;
}

const WAIT_MS = 600_000;

async function main({ address, at, writesAt, holders, keepMs, stopsAt }: LockHolderOptions): Promise<void> {
  const client = connect(address, { retryBudget: { ratio: 1, reserve: 10_000 } });
  const say = (line: LockHolderLine): void => void process.stdout.write(`${JSON.stringify(line)}\n`);
  const sql = "INSERT INTO written (token) VALUES (?)";
  const hold = async (lock: HeldLock): Promise<void> => {
    const { token } = lock;
    const first = await client.transact(async (tx) => {
      await tx.on(writesAt).fence(lock);
      await tx.on(writesAt).sql(sql, [token]);
    });
    const isStopped = token % stopsAt === 0;
    say({ token, step: "first", outcome: reasonOf(first), isStopped });
    if (isStopped) process.kill(process.pid, "SIGSTOP");
    const operations = [{ fence: lock }, { sql, parameters: [token] }];
    const second = await client.submit({ retryConflicts: true, branches: [{ participant: writesAt, operations }] });
    say({ token, step: "second", outcome: reasonOf(second), isStopped });
  };
  const all = Array.from({ length: holders }, async () => {
    try {
      await client.lock("nightly", { at, keepMs, timeoutMs: WAIT_MS }, hold);
    } catch (thrown) {
      // A holder that was stopped learns it when it goes on.
      if (!NemconError.is(thrown, "LOCK_LOST")) throw thrown;
    }
  });
  await Promise.all(all);
  client.close();
}

function reasonOf(outcome: Outcome): string {
  return outcome.kind === "aborted" ? outcome.reason : outcome.kind;
}

if (process.argv[1] === import.meta.filename) await main(JSON.parse(process.argv[2] ?? "{}") as LockHolderOptions);
