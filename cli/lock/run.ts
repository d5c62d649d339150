/** `nemcon lock NAME -- COMMAND`: runs a command while it holds a lock. */

import { connect } from "../../node/client/index.ts";
import { Child, codeOf } from "../../runtime/host/process/index.ts";
import type { Shell } from "../shell.ts";

export interface LockedCommand {
  readonly name: string;
  /** The participant that keeps the lock. */
  readonly at: string;
  /** Addresses, separated by commas. */
  readonly coordinator: string;
  readonly timeoutMs: number;
  readonly keepMs: number;
  readonly program: string;
  readonly args: readonly string[];
}

/** How long a command whose lock is lost may take to end by itself, in milliseconds. */
const GRACE_MS = 5_000;

export async function runLocked(shell: Shell, command: LockedCommand): Promise<void> {
  const { name, at, timeoutMs, keepMs } = command;
  // The lock itself tries again: an error is to be known at once.
  const client = connect(command.coordinator.split(","), { retryBudget: { ratio: 0, reserve: 0 } });
  const stop = new AbortController();
  let child: Child | null = null;
  let stoppedBy: NodeJS.Signals | null = null;
  shell.onSignal((signal) => {
    stoppedBy ??= signal;
    stop.abort();
    child?.pass(signal);
  });
  const taken = Promise.withResolvers<void>();
  void shell.output.progress(`waiting for the lock ${name}`, taken.promise);
  try {
    shell.exitCode = await client.lock(name, { at, timeoutMs, keepMs, signal: stop.signal }, async (lock) => {
      taken.resolve();
      stop.signal.throwIfAborted();
      const held = { NEMCON_LOCK: lock.lock, NEMCON_LOCK_AT: lock.at, NEMCON_TOKEN: String(lock.token) };
      child = new Child(command.program, command.args, held);
      return endOf(child, lock.signal);
    });
  } catch (thrown) {
    // It was stopped while it waited for the lock: the command never ran.
    if (stoppedBy === null || child !== null) throw thrown;
    shell.exitCode = codeOf(stoppedBy);
  } finally {
    taken.resolve();
    client.close();
  }
}

/** Runs the command until it ends, or until the lock is lost: then it has a moment to end by itself. @throws LOCK_LOST */
async function endOf(child: Child, lost: AbortSignal): Promise<number> {
  let killing: NodeJS.Timeout | null = null;
  const onLost = (): void => {
    child.kill("SIGTERM");
    killing = setTimeout(() => child.kill("SIGKILL"), GRACE_MS);
  };
  lost.addEventListener("abort", onLost);
  try {
    const code = await child.ended;
    lost.throwIfAborted();
    return code;
  } finally {
    if (killing !== null) clearTimeout(killing);
    // What the command has started may go on without it.
    if (lost.aborted && child.isGroup) child.kill("SIGKILL");
    lost.removeEventListener("abort", onLost);
  }
}
