/** The list of a cluster's members, and the wait for its next change. */

import { hash } from "node:crypto";
import type { Replicas } from "../../runtime/server/index.ts";
import { shortHolder } from "../../runtime/journal/shared/index.ts";
import type { Caller, MemberList, MemberPeer, MemberService, MembersRequest } from "../../runtime/api/index.ts";
import { byRole, isSilent, type Survey } from "../console/nodes.ts";

const LONGEST_WAIT_MS = 60_000;

export class Members implements MemberService {
  private readonly replicas: Replicas | null;
  private readonly peers: () => readonly MemberPeer[];
  private readonly coordinators: (caller: string) => Promise<MemberList["coordinators"]>;
  private readonly isRetired: (name: string) => boolean;
  private readonly waiting = new Set<() => void>();

  /**
   * @param replicas null: the coordinator's journal is a local one, and there are only peers
   * @param coordinators finds the coordinators if no store lists them, since they have no links with each other
   * @param isRetired the store keeps the journal of a retired participant, which is no member
   */
  constructor(
    replicas: Replicas | null,
    peers: () => readonly MemberPeer[],
    coordinators: Members["coordinators"] = () => Promise.resolve([]),
    isRetired: Members["isRetired"] = () => false,
  ) {
    this.isRetired = isRetired;
    this.coordinators = coordinators;
    this.replicas = replicas;
    this.peers = peers;
  }

  async list(caller: Caller, request: MembersRequest): Promise<MemberList> {
    const list = await this.changed(caller, request);
    if (this.replicas !== null) return list;
    return { ...list, coordinators: await this.coordinators(caller.identity ?? "") };
  }

  private async changed({ signal }: Caller, { after, waitMs }: MembersRequest): Promise<MemberList> {
    if (after !== this.now().version || signal?.aborted === true) return this.now();
    const { promise, resolve: end } = Promise.withResolvers<void>();
    const watch = this.replicas?.watch(() => after === this.now().version || end());
    const timer = setTimeout(end, Math.min(waitMs, LONGEST_WAIT_MS));
    const leave = (): void => end();
    this.waiting.add(leave);
    signal?.addEventListener("abort", leave);
    await promise;
    signal?.removeEventListener("abort", leave);
    this.waiting.delete(leave);
    clearTimeout(timer);
    watch?.close();
    return this.now();
  }

  answerWaiting(): void {
    for (const leave of this.waiting) leave();
  }

  private now(): MemberList {
    const heads = this.replicas?.heads ?? [];
    const agreed = heads.map(({ name, role, holder, address, zone, state }) => ({
      name,
      role,
      holder: shortHolder(holder),
      address,
      zone,
      state,
    }));
    return {
      version: hash("sha256", JSON.stringify(agreed)).slice(0, 12),
      members: agreed
        .map((member, at) => ({ ...member, up: heads[at]?.free === null }))
        .filter(({ name }) => !this.isRetired(name)),
      peers: this.peers().filter(({ name }) => !heads.some((head) => head.name === name)),
      coordinators: [],
    };
  }
}

/** The coordinators that the console shows. */
export function coordinatorsIn({ answers, unanswered }: Survey): MemberList["coordinators"] {
  return [
    ...answers.map((each) => ({ ...each, up: true })),
    ...unanswered.map((each) => ({ ...each, up: !isSilent(each) })),
  ]
    .filter(({ role }) => role === "coordinator")
    .toSorted(byRole)
    .map(({ node: name, role, address, up }) => ({ name, role, address, up }));
}
