/** Reads all pages of a participant's branches and locks. */

import type * as proto from "../proto/gen/index.ts";
import { hostOf } from "../runtime/net/index.ts";
import { ParticipantStub, call, type Called } from "../runtime/net/grpc/index.ts";
import { limits } from "../runtime/base/values/index.ts";

const ANSWER_MS = 10_000;

/** @throws NemconError */
export async function branchesAndLocks(
  called: Called,
  participant: string,
  wanted: Pick<proto.ListBranchesRequest, "asksDatabase" | "transaction"> = {},
  answerMs = ANSWER_MS,
): Promise<Pick<proto.ListBranchesResponse__Output, "branches" | "leases">> {
  hostOf(called.address);
  const stub = new ParticipantStub(called.address);
  const all: Pick<proto.ListBranchesResponse__Output, "branches" | "leases"> = { branches: [], leases: [] };
  try {
    for (;;) {
      const request = {
        ...wanted,
        participant,
        pageSize: limits.itemsPerPage,
        afterTransaction: all.branches.at(-1)?.transaction ?? "",
        afterLock: all.leases.at(-1)?.lock ?? "",
      };
      const page = await call<proto.ListBranchesResponse__Output>(called, answerMs, (options, done) =>
        stub.ListBranches(request, options, done),
      );
      all.branches = all.branches.concat(page.branches);
      all.leases = all.leases.concat(page.leases);
      if (!page.hasMore) return all;
    }
  } finally {
    stub.close();
  }
}
