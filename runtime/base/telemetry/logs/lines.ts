/**
 * Writes log lines asynchronously, so that a slow reader never delays a turn. If the reader is gone or does not read,
 * only lines are lost: memory, and the time to write the rest at the end, are limited. The same is true for a file on a
 * full disk, which gets the waiting lines when there is space again.
 */

import { write, writeSync } from "node:fs";

/** The limit for waiting lines, in characters. Further ones are dropped and counted. */
const MOST_CHARACTERS = 4 * 1024 * 1024;
const BUSY_MS = 20;
/** The longest time that `flush` waits for a reader, in milliseconds. */
const FLUSH_MS = 1_000;

export class Lines {
  private readonly fd: number;
  private waiting: string[] = [];
  private characters = 0;
  private dropped = 0;
  /** Text that is being written, or waits because the reader is busy. */
  private rest: Buffer = Buffer.alloc(0);
  private isWriting = false;
  private isGone = false;

  constructor(fd: number) {
    this.fd = fd;
  }

  write(line: string): void {
    if (this.isGone) return;
    if (this.characters > MOST_CHARACTERS) {
      this.dropped += 1;
      return;
    }
    this.waiting.push(line);
    this.characters += line.length;
    if (!this.isWriting) this.pump();
  }

  /** Writes all waiting lines before it returns, if somebody reads them. For a process that will end or block. */
  flush(): void {
    const endMs = performance.now() + FLUSH_MS;
    for (;;) {
      this.collect();
      if (this.rest.length === 0 || this.isGone) return;
      try {
        this.rest = this.rest.subarray(writeSync(this.fd, this.rest));
      } catch (thrown) {
        if (!mayPass(thrown)) this.isGone = true;
        else if (isFull(thrown) || performance.now() >= endMs) return;
        else pause(BUSY_MS);
      }
    }
  }

  private pump(): void {
    this.collect();
    const { rest } = this;
    if (rest.length === 0 || this.isGone) {
      this.isWriting = false;
      return;
    }
    this.isWriting = true;
    // The text is removed while it is written, so that `flush` does not write it a second time.
    this.rest = Buffer.alloc(0);
    write(this.fd, rest, 0, rest.length, null, (error, written) => {
      if (error !== null && !mayPass(error)) {
        this.isGone = true;
        this.waiting = [];
        return;
      }
      const left = error === null ? rest.subarray(written) : rest;
      if (left.length > 0) this.rest = this.rest.length === 0 ? left : Buffer.concat([left, this.rest]);
      if (error === null) this.pump();
      else setTimeout(() => this.pump(), BUSY_MS).unref();
    });
  }

  /** Takes the waiting lines to write them. Not while earlier ones are stuck: waiting lines count towards the limit. */
  private collect(): void {
    if (this.rest.length > 0 || this.waiting.length === 0) return;
    this.rest = Buffer.from(this.waiting.join(""));
    this.waiting = [];
    this.characters = 0;
    if (this.dropped === 0) return;
    const msg = `${this.dropped} lines of this log were dropped: nobody read it for too long, or its disk was full`;
    this.waiting.push(`${JSON.stringify({ level: "warn", time: new Date().toISOString(), pid: process.pid, msg })}\n`);
    this.dropped = 0;
  }
}

function mayPass(thrown: unknown): boolean {
  const { code } = thrown as NodeJS.ErrnoException;
  return code === "EAGAIN" || code === "EBUSY" || isFull(thrown);
}

function isFull(thrown: unknown): boolean {
  return (thrown as NodeJS.ErrnoException).code === "ENOSPC";
}

function pause(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
