/** Puts a coordinator under load, and reads its load from its refusals, which is all that it tells of it. */

import { assert } from "../../../protocols/index.ts";
import type { Stage } from "./stage.ts";
import { branchesAt, UPDATE, WORK } from "./values.ts";

/** Work that is admitted only while no other is in flight. Its pages are never touched, so it takes no memory. */
export const HUGE_WORK = new Uint8Array(64 * 1024 * 1024);

/** The bytes of ann's work in flight, and how many transactions wait for `a` and `b`. It leaves work waiting at `c`. */
export async function loadOf(stage: Stage): Promise<{ bytes: number; a: number; b: number }> {
  stage.c.neverWorks();
  await stage.work(stage.begin(), UPDATE, { participant: "c" });
  const refusal: unknown = await stage
    .work(stage.begin(), UPDATE, { pack: () => HUGE_WORK })
    .catch((thrown: unknown) => thrown);
  assert(refusal instanceof Error, "huge work is refused beside other work");
  const bytes = Number(/(\d+) bytes/.exec(refusal.message)?.[1]) - WORK.length;
  const { "a@1": a = 0, "b@1": b = 0 } = stage.coordinator.refusals()?.waiting ?? {};
  return { bytes, a, b };
}

/** The participant `a` has needed a second for its votes, and has a queue. Requests with less time are refused. */
export async function slowDown(stage: Stage): Promise<void> {
  const fillQueue = (): Promise<void> => {
    stage.a.neverVotes();
    for (let count = 0; count < 8; count += 1) stage.submit({ branches: branchesAt(["a"]) });
    return stage.pass(1_000);
  };
  await fillQueue();
  stage.a.votesYes();
  await stage.catchUp();
  await fillQueue();
}
