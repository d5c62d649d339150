/**
 * Transaction ids that a coordinator gave to one stream, in blocks. A request gets its id before it is sent, so that
 * after a lost connection the client can ask for the outcome with the same id.
 */

import { idInBlock, type IdForm } from "../../service/grpc/index.ts";

export interface IdBlock extends IdForm {
  readonly first: number;
  readonly count: number;
}

export class IdSupply {
  private readonly blocks: { readonly block: IdBlock; next: number }[] = [];
  /** Ids of refused requests, by protocol, to be used first: unused ids can't be closed while the stream is open. */
  private readonly returned = new Map<string, string[]>();

  add(block: IdBlock): void {
    this.blocks.push({ block, next: block.first });
  }

  /** An unused id; null: there are none until the coordinator sends more. */
  take(protocol: string): string | null {
    const again = this.returned.get(protocol)?.pop();
    if (again !== undefined) return again;
    const [first] = this.blocks;
    if (first === undefined) return null;
    const { block, next } = first;
    first.next += 1;
    if (first.next === block.first + block.count) this.blocks.shift();
    return idInBlock(block, next, protocol);
  }

  /** The coordinator refused the request, so the id is still unused. */
  giveBack(id: string, protocol: string): void {
    const ids = this.returned.get(protocol) ?? [];
    ids.push(id);
    this.returned.set(protocol, ids);
  }
}

/** The name of the coordinator that an id belongs to; "" if the text is no id. */
export function coordinatorOf(id: string): string {
  return id.slice(0, Math.max(0, id.indexOf(".")));
}
