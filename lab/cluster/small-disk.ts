/** A small disk in memory, which can be filled to the last byte: a full disk for the servers that have their files there. */

import { spawnSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, rmdirSync, rmSync, statfsSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const MIB = 1024 * 1024;

export class SmallDisk {
  readonly path: string;

  private constructor(path: string) {
    this.path = path;
  }

  /** @param path an empty directory; by default a new one @returns null where this user may mount none */
  static mount(sizeMiB: number, path = mkdtempSync(join(tmpdir(), "nemcon-disk-"))): SmallDisk | null {
    const { status } = spawnSync("mount", ["-t", "tmpfs", "-o", `size=${sizeMiB}m`, "tmpfs", path]);
    if (status === 0) return new SmallDisk(path);
    rmdirSync(path);
    return null;
  }

  get freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.path);
    return bavail * bsize;
  }

  /** Another program's file takes what there is, but for so many bytes. */
  fill(leftBytes = 0): void {
    const file = openSync(this.filler, "a");
    try {
      for (let size = MIB; size > 0; size = Math.floor(size / 2)) {
        const block = Buffer.alloc(size, 1);
        while (this.freeBytes - size >= leftBytes && writeSync(file, block) === size);
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
    } finally {
      closeSync(file);
    }
  }

  empty(): void {
    rmSync(this.filler, { force: true });
  }

  /** Also while a server that is ending still has files there. */
  unmount(): void {
    spawnSync("umount", ["--lazy", this.path]);
    rmdirSync(this.path);
  }

  private get filler(): string {
    return join(this.path, "filler");
  }
}
