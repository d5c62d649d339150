/** A participant's external database, reduced to one branch (participant/resources/external/resource.ts). */

import type { ResourceRequest, ResourceResult } from "../../../protocols/index.ts";

export interface ExploredDatabase {
  /** open: ready for a one-phase commit, and lost with the participant's connection. */
  readonly branch: "none" | "open" | "prepared" | "committed";
  /** The request that is not answered yet. */
  readonly request: "prepare" | "work and prepare" | "commit" | null;
  readonly isOnePhase: boolean;
  /** The journal may lack a vote (§A.20). missing: an earlier process has cast it, and the database is not read yet. */
  readonly votes?: "unforced" | "missing" | undefined;
}

export const emptyDatabase: ExploredDatabase = { branch: "none", request: null, isOnePhase: false };

export const LAST_REDO = Uint8Array.of(1);

export function asked(database: ExploredDatabase, request: ResourceRequest): ExploredDatabase {
  switch (request.act) {
    case "prepare":
      return {
        ...database,
        request: request.work === null ? "prepare" : "work and prepare",
        isOnePhase: request.isOnePhase === true,
      };
    case "commit":
      return { ...database, request: "commit" };
    case "abort":
      return database.branch === "committed" ? database : { ...emptyDatabase, votes: database.votes };
    case "adopt":
      // The abort of a last resource is not forced, so its record may come back without its branch.
      return request.redo[0] === LAST_REDO[0] ? { ...database, isOnePhase: true } : database;
    default:
      return database;
  }
}

/** After a crash of the participant. @param isRecorded whether its journal has the branch, which is rolled back otherwise unless votes are unforced */
export function disconnected(database: ExploredDatabase, isRecorded: boolean): ExploredDatabase {
  const votes = database.votes && "missing";
  const isLost = database.branch === "open" || (database.branch === "prepared" && !isRecorded && votes === undefined);
  return {
    branch: isLost ? "none" : database.branch,
    request: null,
    isOnePhase: database.isOnePhase && isRecorded,
    votes,
  };
}

/** The answer to a commit; null: the database has yet to commit. */
export function commitResult({ branch, isOnePhase }: ExploredDatabase): ResourceResult | null {
  if (branch === "committed") return { kind: "applied", outcome: "ok" };
  if (branch !== "none") return null;
  return isOnePhase
    ? { kind: "applied", outcome: "aborted", reason: "BRANCH_LOST", detail: "" }
    : { kind: "applied", outcome: "damaged", detail: "the database no longer has the branch" };
}
