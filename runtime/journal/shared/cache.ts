/** The folder in which a replica builds the files of its journals. Several replicas may have one directory. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { NemconError } from "../../base/errors/index.ts";
import { journalFile, lockJournal, makeDirectory } from "../index.ts";

export interface Cache {
  /** The folder with the folders of all processes, and the number of this one's. */
  readonly place: { readonly folder: string; readonly slot: number };
  fileOf(name: string): string;
  remove(name: string): void;
  close(): void;
}

/** Takes the first folder that no process has, and empties it. @throws NemconError DIRECTORY_UNWRITABLE */
export function openCache(directory: string): Cache {
  makeDirectory(join(directory, "cache"));
  for (let number = 1; ; number += 1) {
    const folder = join(directory, "cache", String(number));
    const remove = (name = ""): void => rmSync(join(folder, name), { recursive: true, force: true });
    try {
      const lock = lockJournal(folder);
      remove();
      return {
        place: { folder: join(directory, "cache"), slot: number },
        fileOf: (name) => journalFile(join(folder, name)),
        remove,
        close: () => (remove(), lock.release()),
      };
    } catch (thrown) {
      if (!NemconError.is(thrown, "JOURNAL_LOCKED")) throw thrown;
    }
  }
}
