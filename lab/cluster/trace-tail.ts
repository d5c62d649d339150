/** Reads what a running server appends to its trace. */

import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { StringDecoder } from "node:string_decoder";
import { eventOf, type TraceEvent } from "../../protocols/trace/index.ts";

export class TraceTail {
  private readonly handle: number;
  private readonly decoder = new StringDecoder("utf8");
  private at: number;
  private rest = "";

  /** Begins at the end of the file. */
  constructor(file: string) {
    this.handle = openSync(file, "r");
    this.at = fstatSync(this.handle).size;
  }

  /** The events since the last call. */
  next(): TraceEvent[] {
    const chunk = Buffer.alloc(fstatSync(this.handle).size - this.at);
    this.at += readSync(this.handle, chunk, 0, chunk.length, this.at);
    const lines = (this.rest + this.decoder.write(chunk)).split("\n");
    this.rest = lines.pop() ?? "";
    // The first line may be the end of one that was half written.
    return lines.filter((line) => line.startsWith("{")).map((line) => eventOf(line, null));
  }

  close(): void {
    closeSync(this.handle);
  }
}
