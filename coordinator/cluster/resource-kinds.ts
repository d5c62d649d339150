/** What a coordinator knows of its participants' databases. A participant that reports nothing has an embedded one. */

import type { NodeId } from "../../protocols/index.ts";

export class ResourceKinds {
  /** The participants that have reported who waits for whom in their database. */
  readonly lockReporters = new Set<NodeId>();
  /** By participant with an external database: whether it takes convoys. */
  private readonly external = new Map<NodeId, boolean>();
  private readonly linked = new Set<NodeId>();

  noteLinked(node: NodeId): void {
    this.linked.add(node);
  }

  /** Whether a participant could report since this coordinator started. */
  hasLinked(participant: NodeId): boolean {
    return this.linked.has(participant);
  }

  report(participant: NodeId, takesConvoys: boolean): void {
    this.external.set(participant, takesConvoys);
  }

  get areAnyExternal(): boolean {
    return this.external.size > 0;
  }

  isExternal(participant: NodeId): boolean {
    return this.external.has(participant);
  }

  takesConvoys(participant: NodeId): boolean {
    return this.external.get(participant) === true;
  }
}
