/** Rows of format 1. They differ from format 2 in how ids and names are written, and in two entries. */

import type { NodeId, TransactionId } from "../../../../protocols/index.ts";
import type { Entry } from "../../../engine/index.ts";
import { FrameReader, UnreadableBytes } from "../../../base/packing/index.ts";
import { EntryReader, fieldsOf, formatOf, headerFrom } from "../../codec.ts";

const FORMAT = 1;
const tags = { forgotten: 5, group: 7 } as const;

class NamesAndIds extends FrameReader {
  private readonly earlierNames: NodeId[] = [];

  override id(): TransactionId {
    return this.text();
  }

  /** 0 and the name at its first use in a row, then its number from 1. */
  override nodeName(): NodeId {
    const number = this.varint() || this.earlierNames.push(this.text());
    const name = this.earlierNames[number - 1];
    if (name === undefined) throw new UnreadableBytes(`no node has the number ${number} in this row`);
    return name;
  }

  override names(): NodeId[] {
    return this.list(() => this.nodeName());
  }
}

/** @throws UnreadableBytes */
export function readRow(body: Uint8Array): Entry[] {
  if (formatOf(body) !== FORMAT) throw new UnreadableBytes(`it has format ${formatOf(body)} among rows of ${FORMAT}`);
  const from = new NamesAndIds(fieldsOf(body));
  headerFrom(from);
  const unchanged = new EntryReader(from);
  const entries: Entry[] = [];
  while (!from.done) {
    const tag = from.byte();
    if (tag === tags.forgotten) entries.push({ kind: "forgotten", through: from.text(), byAcceptors: false });
    else entries.push(tag === tags.group ? readGroup(from) : unchanged.entry(tag));
  }
  return entries;
}

/** A group that no transaction needs any more was written without its acceptors. */
function readGroup(from: NamesAndIds): Entry {
  const [version, first] = [from.varint(), from.text()];
  const acceptors = from.list(() => ({ node: from.nodeName(), address: from.text() }));
  const isOver = acceptors.length === 0;
  return { kind: "group", version, from: first, acceptors, isOver, reason: from.text(), atMs: from.varint() };
}
