/** Opens the journal of a server, whatever its role, and its trace if one is configured. */

import type { Journal, PeerRole, Succession } from "../engine/index.ts";
import { NemconError } from "../base/errors/index.ts";
import type { Configs, Role } from "../host/config/index.ts";
import { DiskWatch } from "./disk-watch.ts";
import { openJournal, type OpenedJournal, type Replication, type SqliteJournal } from "../journal/index.ts";
import type { Log } from "../base/telemetry/logs/index.ts";
import { isOwnProcess } from "../host/process/index.ts";
import { timedReplay } from "./serving.ts";
import { openTracing, type Tracing } from "./tracing.ts";
import { withRestoreAdvice, type RefusedNode } from "./restore-advice.ts";

export interface OpenNode {
  readonly journal: SqliteJournal;
  /** The journal for the engine. If a trace is configured, it also writes to the trace. */
  readonly journalPort: Journal;
  readonly replayed: OpenedJournal["replayed"];
  readonly incarnation: number;
  readonly firstIncarnation: number;
  /** The node's name: the configured one, or that of the restored copy which serves under it. */
  readonly node: string;
  readonly succession: Succession | null;
  /** The journal's id, a UUID. */
  readonly logId: string;
  readonly tracing: Tracing | null;
  readonly disk: Pick<DiskWatch, "reportTo">;
  /** To be called when the journal was replayed; logs how long that took. */
  replayDone(): void;
  /** Adds to an error of a refused node what an operator can do about it. @param at the peer's address; null: unknown */
  refused(error: NemconError, at: string | null): NemconError;
  close(): void;
}

export interface NodeFile {
  readonly file: string;
  /** false: the database belongs to the user, and has the user's tables beside nemcon's. */
  readonly own: boolean;
  /** Set if the file is the cache of a shared journal. */
  readonly replication?: Replication;
  readonly syncsInBackground?: boolean;
}

interface OpeningProcess extends Pick<RefusedNode, "restoreCommand"> {
  readonly log: Log;
  readonly onFatal: (error: NemconError) => never;
  readonly address?: () => string;
}

/** A cache's write-ahead log need not be fast to force. */
const CACHE_WAL_BYTES = 4 * 1024 * 1024;

/** @throws NemconError if the journal or the trace can't be opened */
export function openNode(
  role: PeerRole & Role,
  config: Pick<Configs[Role], "cluster" | "node" | "host" | "wal" | "faults" | "trace"> & {
    readonly coordinators?: readonly string[];
  },
  { file, own, replication, syncsInBackground = false }: NodeFile,
  { log, onFatal, address, restoreCommand }: OpeningProcess,
): OpenNode {
  const { cluster, host, wal, faults, trace } = config;
  const done = timedReplay(log);
  const warn = (message: string): void => {
    log.warn(message);
    // The process may block right after this, to wait for the disk or for another program.
    log.flush();
  };
  const hooks = { onFatal, warn };
  const self = { ...config, role, file, isShared: replication !== undefined, ownAddress: address?.(), restoreCommand };
  const storing =
    replication === undefined
      ? {
          walBytes: wal.extendBytes,
          faults,
          sharesProcess: !isOwnProcess(),
          outwaitsWriters: isOwnProcess(),
          syncsInBackground,
        }
      : { walBytes: CACHE_WAL_BYTES, faults: { ...faults, noSync: true as const }, replication };
  const opened = attempt(
    () =>
      openJournal({ file, own, cluster, node: config.node, role, hooks, givesIds: role === "coordinator", ...storing }),
    (error) => withRestoreAdvice(error, self),
  );
  const { journal, replayed, incarnation, node, succession, log: logId } = opened;
  try {
    const sequence = journal.durableSequence;
    const tracing = openTracing(
      trace,
      { node, role, host: host || node, incarnation, sequence },
      log,
      faults.traceWhile,
    );
    const disk = new DiskWatch(node, journal, log);
    return {
      journal,
      journalPort: tracing?.tracer.journal(journal) ?? journal,
      replayed,
      incarnation,
      firstIncarnation: opened.firstIncarnation,
      node,
      succession,
      logId,
      tracing,
      disk,
      refused: (error, refusedAt) => withRestoreAdvice(error, { ...self, node: null, refusedAt }),
      replayDone: () => done(journal),
      close: () => {
        disk.close();
        tracing?.close();
        journal.close();
      },
    };
  } catch (thrown) {
    journal.close();
    throw thrown;
  }
}

function attempt<Result>(act: () => Result, refused: (error: NemconError) => NemconError): Result {
  try {
    return act();
  } catch (thrown) {
    throw thrown instanceof NemconError ? refused(thrown) : thrown;
  }
}
