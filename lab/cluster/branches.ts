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

type Stub = InstanceType<typeof ParticipantStub>;

const ANSWER_MS = 5_000;
const PAUSE_MS = 25;

export class DevBranches {
  private readonly participants: readonly Member[];
  private readonly stubs = new Map<string, Stub>();

  constructor(participants: readonly Member[]) {
    this.participants = participants;
  }

  async open(): Promise<ListedBranch[]> {
    return (await Promise.all(this.participants.map((each) => this.ask(each)))).flat();
  }

  /** The open branches of one participant, whether or not the others answer. */
  async openAt(participant: string): Promise<ListedBranch[]> {
    const own = this.participants.find(({ name }) => name === participant);
    return own === undefined ? [] : this.ask(own);
  }

  /** A channel that has failed refuses calls until its next attempt, for up to two minutes. A new one connects at once. */
  private async ask({ name, address }: Member): Promise<ListedBranch[]> {
    const stub = this.stubs.getOrInsertComputed(name, () => new ParticipantStub(address));
    try {
      return await listed(name, stub);
    } catch (thrown) {
      if (this.stubs.get(name) === stub) this.stubs.delete(name);
      stub.close();
      throw thrown;
    }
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
    for (const stub of this.stubs.values()) stub.close();
  }
}

function listed(participant: string, stub: Stub): Promise<ListedBranch[]> {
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
