/** Public API of packing: the binary encoding of journal rows, frames and redo images. */

export { Reader, Writer } from "./bytes.ts";
export { FrameReader, FrameWriter, type LastRead } from "./names-and-ids.ts";
export { numbered, type Numbered } from "./numbered.ts";
export { recentIdsOf } from "./recent-ids.ts";
export { SequenceMap } from "./sequence-map.ts";
export { UnreadableBytes } from "./unreadable.ts";
