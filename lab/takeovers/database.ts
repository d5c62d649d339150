/** A node's connections to the simulated server. As in the shipped `SqlDatabase`, all come from the shipped `Ownership`. */

import type { DatabaseCall } from "../../participant/resources/external/branch.ts";
import type { BranchEnding, ExternalDatabase } from "../../participant/resources/external/resource.ts";
import type { ServerConnection } from "../../participant/resources/sql-common/connections.ts";
import { Ownership } from "../../participant/resources/sql-common/ownership.ts";
import { statement, type RunStatements, type SqlServer } from "../../participant/resources/sql-common/server.ts";
import { assert, type Decision, type ResourceResult, type TransactionId } from "../../protocols/index.ts";
import { packResults } from "../../runtime/base/values/index.ts";
import type { JudgedNode } from "./judges.ts";
import type { SimulatedProcess } from "./process.ts";
import type { SimulatedServer } from "./server.ts";

/** The statement of a branch that votes no. */
export const REFUSED_WORK = "REFUSE";
const ONE_ROW = packResults([{ rowsAffected: 1, columns: [], rows: [] }]);
const NO_BYTES = new Uint8Array(0);

export class OwnedDatabase implements ExternalDatabase<DatabaseCall> {
  private readonly ownership: Ownership;
  private readonly idle: ServerConnection[] = [];

  constructor(server: SimulatedServer, process: SimulatedProcess, node: JudgedNode) {
    const { name, incarnation } = node;
    const unexpected = (what: unknown): never => {
      throw new Error(`${name} did not expect this of its database: ${String(what)}`);
    };
    this.ownership = new Ownership({
      server: dialectOf(server, process, node),
      owner: name,
      service: name,
      lockName: name,
      incarnation,
      // Marks are never deleted, so the generation stays. It would stop an earlier replica, too, and hide the fence.
      journal: { generation: 0, sequence: 0, saveGeneration: unexpected },
      reached: { owner: name, generation: 0 },
      warn: unexpected,
      listLost: unexpected,
      onMisconfigured: unexpected,
    });
  }

  async execute({ transaction, request, operations }: DatabaseCall): Promise<ResourceResult> {
    assert(request.act === "prepare", "transactions are submitted whole");
    const isRefused = operations.some((each) => each.kind === "sql" && each.statement === REFUSED_WORK);
    const isPrepared = !isRefused && (await this.holds(`PREPARE ${transaction}`));
    return isPrepared
      ? { kind: "prepared", vote: "yes", redo: NO_BYTES, result: ONE_ROW }
      : { kind: "prepared", vote: "no", reason: "CONFLICT", detail: "" };
  }

  /** No statement waits for a lock. */
  cancel(): void {}

  async end(transaction: TransactionId, decision: Decision): Promise<BranchEnding> {
    return { did: (await this.holds(`${decision} ${transaction}`)) ? "commit" : "abort" };
  }

  async prepared(): Promise<TransactionId[]> {
    await this.ownership.check();
    return (await valuesOf(this.ownership.run, "PREPARED")).map(String);
  }

  /** The judges need all marks. */
  forget(): Promise<void> {
    return Promise.resolve();
  }

  close(): void {
    this.ownership.close();
  }

  private async holds(text: string): Promise<boolean> {
    let connection = this.idle.pop();
    while (connection?.isOpen === false) connection = this.idle.pop();
    connection ??= await this.ownership.connect("branches");
    const isSo = await holds(connection.run, text);
    this.idle.push(connection);
    return isSo;
  }
}

async function valuesOf(run: RunStatements, text: string): Promise<unknown[]> {
  return (await run(statement(text))).rows.map(([value]) => value);
}

async function holds(run: RunStatements, text: string): Promise<boolean> {
  return (await valuesOf(run, text))[0] === 1;
}

type UsedByOwnership =
  | "tables"
  | "connect"
  | "inspect"
  | "setUp"
  | "lock"
  | "isLocked"
  | "sessionId"
  | "sessions"
  | "terminate";

function dialectOf(server: SimulatedServer, process: SimulatedProcess, node: JudgedNode): SqlServer {
  const used: Pick<SqlServer, UsedByOwnership> = {
    tables: { marks: "marks", nodes: "nodes" },
    connect: async () => {
      const session = server.connect(process, node);
      const { id, channel } = session;
      process.scene.judges.told(node, "a new session");
      await channel.ask(() => undefined);
      return {
        id,
        run: (statements) => {
          process.scene.judges.told(node, "a request to its database");
          return channel.ask(() =>
            statements.map(({ text }) => {
              const rows = server.run(session, text).map((value) => [value]);
              return { rowsAffected: rows.length, columns: ["value"], rows };
            }),
          );
        },
        get isOpen() {
          return channel.isOpen;
        },
        close: () => channel.close(),
      };
    },
    inspect: () => Promise.resolve({ findings: [], cannotPrepare: null }),
    setUp: async (run) => void (await run(statement("SELECT 1"))),
    lock: (run, name) => holds(run, `LOCK ${name}`),
    isLocked: (run, name) => holds(run, `LOCKED ${name}`),
    sessionId: statement("ID"),
    sessions: async (run) => (await valuesOf(run, "SESSIONS")).map(Number),
    terminate: (session) => [statement(`TERMINATE ${session}`)],
  };
  return used as SqlServer;
}
