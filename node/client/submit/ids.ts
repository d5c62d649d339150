/**
 * Transaction ids that a coordinator gave to one stream, in blocks. A request gets its id before it is sent, so that
 * after a lost connection the client can ask for the outcome with the same id.
 */

import { idInBlock, type IdForm } from "../../../runtime/api/grpc/index.ts";

export interface IdBlock extends IdForm {
  readonly first: number;
  readonly count: number;
}

/** One id of a block. Its text depends on the protocol of the submit that takes it. */
export interface SuppliedId {
  readonly block: IdBlock;
  readonly sequence: number;
}

export class IdSupply {
  private readonly blocks: { readonly block: IdBlock; next: number }[] = [];
  /** Ids of refused requests, to be used first: the coordinator keeps them open, but only for a while. */
  private readonly returned: SuppliedId[] = [];

  add(block: IdBlock): void {
    this.blocks.push({ block, next: 0 });
  }

  /** An unused id; null: there are none until the coordinator sends more. */
  take(): SuppliedId | null {
    const again = this.returned.pop();
    if (again !== undefined) return again;
    const [first] = this.blocks;
    if (first === undefined) return null;
    const { block, next } = first;
    first.next += 1;
    if (first.next === block.count) this.blocks.shift();
    return { block, sequence: block.first + next * block.step };
  }

  /** The coordinator refused the request, so the id is still unused. */
  giveBack(id: SuppliedId): void {
    this.returned.push(id);
  }
}

export function textOf({ block, sequence }: SuppliedId, protocol: string): string {
  return idInBlock(block, sequence, protocol);
}

/** The name of the coordinator that an id belongs to; "" if the text is no id. */
export function coordinatorOf(id: string): string {
  return id.slice(0, Math.max(0, id.indexOf(".")));
}
