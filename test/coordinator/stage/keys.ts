/** What scripted participants need to answer for a submit with a key. */

import { assert } from "../../../protocols/index.ts";
import { unpackWork } from "../../../runtime/base/values/index.ts";
import { Stage } from "./stage.ts";
import { branchesAt, resultOf, stored } from "./values.ts";

/** The hash with which a coordinator sends this request. */
export async function hashOf(branches = branchesAt(["a", "b"])): Promise<Uint8Array> {
  const stage = new Stage();
  stage.submitWithKey({ branches });
  await stage.pass();
  const body = stage.prepares[0]?.body;
  assert(body?.kind === "prepare" && body.work !== null, "the work travels with the request to prepare");
  const { heading } = unpackWork(body.work);
  assert(heading.kind === "key", "the work has its key");
  return heading.payload;
}

/** What a service has stored at which the transaction `first` has carried out the default request. */
export async function carriedOutAt(service: string): Promise<Uint8Array> {
  return stored(["first", await hashOf(), resultOf(service), null]);
}

/** The transactions that the coordinator has begun for its clients, in order. */
export const attemptsOf = (stage: Stage): string[] => stage.begunSpans.map(({ id }) => id);
