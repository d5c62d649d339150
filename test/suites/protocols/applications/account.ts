/** The account of test/suites/protocols/applications/kills.test.ts as a Node application. Its arguments are a port and a directory. */

import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { serveApplication, type Request, type Response } from "../../../support/grpc-application.ts";

interface Move {
  readonly id: number;
  readonly amount: number;
}

interface Branch {
  readonly transaction: string;
  readonly branch: string;
  readonly state: "prepared" | "committed" | "aborted";
  readonly moves: readonly Move[];
}

const [port = "", directory = ""] = process.argv.slice(2);
const file = join(directory, "branches.json");
const branches = (existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {}) as Record<string, Branch>;

const keyOf = ({ transaction, branch }: Request) => `${transaction} ${branch}`;
const branchesIn = (state: Branch["state"]) => Object.values(branches).filter((each) => each.state === state);
const movesIn = (state: Branch["state"]) => branchesIn(state).flatMap(({ moves }) => moves);
const debitsOf = (moves: readonly Move[]) => moves.reduce((sum, { amount }) => sum + Math.max(0, -amount), 0);

function store(request: Request, state: Branch["state"], moves: readonly Move[]): void {
  branches[keyOf(request)] = { transaction: request.transaction, branch: request.branch, state, moves };
  writeFileSync(`${file}.new`, JSON.stringify(branches));
  renameSync(`${file}.new`, file);
}

function audit() {
  const applied = movesIn("committed");
  const balance = applied.reduce((sum, { amount }) => sum + amount, 100);
  return { balance, reserved: debitsOf(movesIn("prepared")), applied: applied.map(({ id }) => id).join() };
}

function prepare(request: Request): Response {
  const account = audit();
  if (request.operations[0]?.call === "audit")
    return { vote: "BRANCH_VOTE_READ_ONLY", results: [JSON.stringify(account)] };
  if (branches[keyOf(request)] === undefined) {
    const moves = request.operations.map((each) => JSON.parse(each.arguments) as Move);
    store(request, debitsOf(moves) <= account.balance - account.reserved ? "prepared" : "aborted", moves);
  }
  return { vote: branches[keyOf(request)]?.state === "prepared" ? "BRANCH_VOTE_YES" : "BRANCH_VOTE_NO" };
}

function end(request: Request, state: "committed" | "aborted"): Response {
  const known = branches[keyOf(request)];
  if (known === undefined || known.state === "prepared") store(request, state, known?.moves ?? []);
  const hasCommitted = branches[keyOf(request)]?.state === "committed";
  return { outcome: hasCommitted ? "BRANCH_OUTCOME_COMMITTED" : "BRANCH_OUTCOME_ABORTED" };
}

function answer(name: string, request: Request): Response {
  if (name === "branches") return { branches: branchesIn("prepared") };
  return name === "prepare" ? prepare(request) : end(request, name === "commit" ? "committed" : "aborted");
}

await serveApplication(answer, { port: Number(port) });
process.stdout.write("ready\n");
