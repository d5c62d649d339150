/** Lists the open branches of all participants. Each participant is asked itself, since the coordinator may be down. */

import type * as proto from "../../proto/gen/index.ts";
import { ParticipantStub } from "../../runtime/net/grpc/index.ts";
import type { Member } from "./layout.ts";

export interface ListedBranch {
  readonly participant: string;
  readonly transaction: string;
  readonly state: string;
  readonly locks: readonly string[];
}

const ANSWER_MS = 5_000;
const PAUSE_MS = 25;

export class DevBranches {
  private readonly stubs: readonly { readonly name: string; readonly stub: InstanceType<typeof ParticipantStub> }[];

  constructor(participants: readonly Member[]) {
    this.stubs = participants.map(({ name, address }) => ({
      name,
      stub: new ParticipantStub(address),
    }));
  }

  async open(): Promise<ListedBranch[]> {
    const lists = await Promise.all(this.stubs.map(({ name, stub }) => listed(name, stub)));
    return lists.flat();
  }

  /** The open branches of one participant, whether or not the others answer. */
  async openAt(participant: string): Promise<ListedBranch[]> {
    const own = this.stubs.filter(({ name }) => name === participant);
    return (await Promise.all(own.map(({ name, stub }) => listed(name, stub)))).flat();
  }

  /** Asks again and again until `over` holds for the open branches. Returns false if it doesn't within `boundMs`. */
  async until(over: (open: readonly ListedBranch[]) => boolean, boundMs: number): Promise<boolean> {
    const endMs = performance.now() + boundMs;
    while (!over(await this.open())) {
      if (performance.now() > endMs) return false;
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
    return true;
  }

  close(): void {
    for (const { stub } of this.stubs) stub.close();
  }
}

function listed(participant: string, stub: InstanceType<typeof ParticipantStub>): Promise<ListedBranch[]> {
  return new Promise((resolve, reject) => {
    stub.ListBranches(
      {},
      { deadline: Date.now() + ANSWER_MS },
      (error, answer?: proto.ListBranchesResponse__Output) => {
        if (error !== null || answer === undefined) reject(error ?? new Error("no answer"));
        else
          resolve(answer.branches.map(({ transaction, state, locks }) => ({ participant, transaction, state, locks })));
      },
    );
  });
}
