/**
 * What a participant's replica has to reach beside the store: its database, each coordinator, and a majority of the
 * acceptors. A standby has no links, so it probes. So does a holder whose link is down: if a peer refuses the node
 * itself, it would refuse any other replica too.
 */

import { setTimeout as delay } from "node:timers/promises";
import type { ParticipantConfig } from "../runtime/host/config/index.ts";
import { reachesNode } from "../runtime/net/link/index.ts";
import type { Security } from "../runtime/net/index.ts";
import type { ReplicaReach } from "../runtime/server/index.ts";
import { hasGeneration, reachesDatabase } from "./database-probes.ts";
import type { Generation } from "./resources/sql-common/continuity.ts";

export interface ParticipantLinks {
  /** `name@host:port` of each coordinator, or only its name if it is found at a configured address. */
  coordinators(): readonly string[];
  /** `name@host:port` of the acceptors that each coordinator needs. */
  acceptors(): readonly (readonly string[])[];
  isUp(node: string): boolean;
  hasDatabase(): boolean;
  lackedGeneration(): Generation | null;
}

/**
 * A need is a kind, and the peers of which a majority is needed. `coordinator` alone stands for any coordinator. A holder
 * whose address leads to the wrong database needs `database OWNER GENERATION`, so only a standby with the right one offers.
 */
export class ParticipantReach implements ReplicaReach {
  readonly patienceMs: number;
  private readonly config: ParticipantConfig;
  private readonly security: Security;
  private readonly own: () => ParticipantLinks | undefined;

  /** @param own undefined at a standby */
  constructor(config: ParticipantConfig, security: Security, own: () => ParticipantLinks | undefined) {
    [this.config, this.security, this.own] = [config, security, own];
    this.patienceMs = config.times.leaseMs;
  }

  needs(): string[] {
    const own = this.own();
    if (own === undefined) return [];
    const coordinators = own.coordinators().map((place) => `coordinator ${place}`);
    const acceptors = own.acceptors().map((places) => `acceptors ${places.join(" ")}`);
    const lacked = own.lackedGeneration();
    const database = lacked === null ? "database" : `database ${lacked.owner} ${lacked.generation}`;
    return [database, "coordinator", ...coordinators, ...new Set(acceptors)];
  }

  isVital(need: string): boolean {
    return need.startsWith("database");
  }

  async lacks(needs: readonly string[]): Promise<string[]> {
    const reached = await Promise.all(needs.map((need) => this.reaches(need)));
    return needs.filter((_, at) => reached[at] !== true);
  }

  private get timeoutMs(): number {
    return this.config.times.leaseMs / 2;
  }

  private async reaches(need: string): Promise<boolean> {
    const [kind, ...places] = need.split(" ");
    const own = this.own();
    if (kind === "database")
      return (
        this.config.journal === "database" ||
        own?.hasDatabase() === true ||
        Promise.race([this.probeDatabase(places), delay(this.timeoutMs, false, { ref: false })])
      );
    const isUp = (place: string): boolean => own?.isUp(place.split("@")[0] ?? "") === true;
    if (places.length === 0) return own?.coordinators().some(isUp) === true || this.probe("");
    const isMajority = (count: number): boolean => 2 * count > places.length;
    if (isMajority(places.filter(isUp).length)) return true;
    return isMajority((await Promise.all(places.map((place) => this.probe(place)))).filter(Boolean).length);
  }

  private probeDatabase([owner, generation]: readonly string[]): Promise<boolean> {
    if (owner === undefined) return reachesDatabase(this.config);
    return hasGeneration(this.config, { owner, generation: Number(generation) });
  }

  private async probe(place: string): Promise<boolean> {
    const { config, security, timeoutMs } = this;
    const [node = "", address] = place.split("@");
    const how = { node: node || null, security, proxy: config.faults.linksThrough ?? null };
    const addresses = address === undefined ? config.coordinators : [address];
    return (await Promise.all(addresses.map((each) => reachesNode(each, how, timeoutMs)))).includes(true);
  }
}
