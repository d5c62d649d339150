/** Converts between the messages of proto/nemcon/v1/application.proto and the JSON that the resource works with. */

import type * as proto from "../../../proto/gen/index.ts";
import { applicationService } from "../../../runtime/net/grpc/index.ts";
import { parseJson, type Json } from "../../../runtime/base/values/index.ts";
import type { ApplicationRequest, RequestName } from "./connection.ts";

export const methods = {
  prepare: applicationService.PrepareBranch,
  commit: applicationService.CommitBranch,
  abort: applicationService.AbortBranch,
  branches: applicationService.ListPreparedBranches,
} as const;

/** These tables leave out the value 0, which is what an empty message has. */
const votes: Partial<Record<proto.BranchVote__Output, string>> = {
  BRANCH_VOTE_YES: "yes",
  BRANCH_VOTE_NO: "no",
  BRANCH_VOTE_READ_ONLY: "read-only",
};
const outcomes: Partial<Record<proto.BranchOutcome__Output, string>> = {
  BRANCH_OUTCOME_COMMITTED: "committed",
  BRANCH_OUTCOME_ABORTED: "aborted",
};

export function encodeRequest(name: RequestName, body: ApplicationRequest | null): Buffer {
  const operations = (body?.operations ?? []).map((each) => ({ ...each, arguments: JSON.stringify(each.arguments) }));
  return methods[name].requestSerialize({ ...body, operations });
}

/** @throws Error if the bytes are not the method's response, or lack a required field */
export function decodeAnswer(name: RequestName, bytes: Buffer): unknown {
  if (name === "prepare") return voteOf(methods.prepare.responseDeserialize(bytes));
  if (name === "branches") return branchesOf(methods.branches.responseDeserialize(bytes));
  return endingOf(methods[name].responseDeserialize(bytes));
}

function voteOf(response: proto.PrepareBranchResponse__Output): Json {
  const vote = votes[response.vote];
  if (vote === undefined) throw new Error(`vote is ${response.vote}`);
  const results = response.results.map((text) => (text === "" ? null : parseJson(text)));
  return { vote, detail: response.detail === "" ? null : response.detail, results };
}

function endingOf(response: proto.CommitBranchResponse__Output): Json {
  const outcome = outcomes[response.outcome];
  if (outcome === undefined) throw new Error(`outcome is ${response.outcome}`);
  return { outcome };
}

function branchesOf({ branches }: proto.ListPreparedBranchesResponse__Output): proto.PreparedBranch__Output[] {
  if (branches.some(({ transaction, branch }) => transaction === "" || branch === ""))
    throw new Error("a listed branch lacks `transaction` or `branch`");
  return branches;
}
