/** SQLite's bytecode for a statement, and the tables that each of its programs uses. */

import type Database from "better-sqlite3";

/** The statement's own program comes first. The others are those of triggers, and of the actions of foreign keys. */
export interface Program {
  /** The name of its trigger; null: it belongs to none. */
  readonly trigger: string | null;
  /** Tables that it reads through cursors of their own. */
  readonly scanned: Set<string>;
  /** Tables that it searches with the cursor that writes. */
  readonly searched: Set<string>;
  readonly written: Set<string>;
  /** Virtual tables, each by an address that is valid within the connection. */
  readonly openedVirtual: Set<string>;
  readonly writtenVirtual: Set<string>;
  readonly functions: Set<string>;
  writesElsewhere: boolean;
  checksForeignKey: boolean;
  /** Whether it can end by an error, or by RAISE(IGNORE). */
  mayHalt: boolean;
}

type Instruction = { readonly opcode: string; readonly p4: string | null } & Readonly<
  Record<"p1" | "p2" | "p3", number>
>;

/** The driver's `explain` needs no parameters. Its published types lack the method. */
interface Explaining {
  explain(sql: string): Instruction[];
}

/** On a cursor opened for writing, anything that looks for rows by more than the new row's own unique keys. */
const LOOKS = new Set(
  "Rewind Last SeekGE SeekGT SeekLE SeekLT SeekRowid SeekScan Found NotFound Count IfEmpty".split(" "),
);
const FOREIGN_KEY_FAILED = 787;
const TRIGGER_MARK = "-- TRIGGER ";

/** @param roots the table of each root page @throws SQLite's error where the text is not a statement of this schema */
export function programsOf(db: Database.Database, sql: string, roots: ReadonlyMap<number, string>): Program[] {
  const programs: Instruction[][] = [];
  for (const instruction of (db as Database.Database & Explaining).explain(sql))
    if (instruction.opcode === "Init") programs.push([instruction]);
    else programs.at(-1)?.push(instruction);
  return programs.map((instructions) => programOf(instructions, roots));
}

function programOf(instructions: readonly Instruction[], roots: ReadonlyMap<number, string>): Program {
  const title = instructions[0]?.p4 ?? "";
  const program: Program = {
    trigger: title.startsWith(TRIGGER_MARK) ? title.slice(TRIGGER_MARK.length) : null,
    scanned: new Set(),
    searched: new Set(),
    written: new Set(),
    openedVirtual: new Set(),
    writtenVirtual: new Set(),
    functions: new Set(),
    writesElsewhere: false,
    checksForeignKey: false,
    mayHalt: false,
  };
  const writeCursors = new Map<number, string | undefined>();
  for (const { opcode, p1, p2, p3, p4 } of instructions)
    if ((opcode === "OpenRead" || opcode === "ReopenIdx") && p3 === 0) addTo(program.scanned, roots.get(p2));
    else if (opcode === "OpenWrite" && p3 !== 0) program.writesElsewhere = true;
    else if (opcode === "OpenWrite") {
      addTo(program.written, roots.get(p2));
      writeCursors.set(p1, roots.get(p2));
    } else if (opcode === "Clear") {
      addTo(program.written, roots.get(p1));
      addTo(program.searched, roots.get(p1));
    } else if (opcode === "VOpen") addTo(program.openedVirtual, p4);
    else if (opcode === "VUpdate") addTo(program.writtenVirtual, p4);
    else if (opcode === "Function" || opcode === "PureFunc") addTo(program.functions, p4?.split("(")[0]);
    else if (opcode === "FkCounter" || (opcode === "Halt" && p1 === FOREIGN_KEY_FAILED))
      program.checksForeignKey = true;
    else if (opcode === "Halt") program.mayHalt ||= p1 !== 0 || p2 !== 0;
    else if (LOOKS.has(opcode)) addTo(program.searched, writeCursors.get(p1));
  return program;
}

function addTo(names: Set<string>, name: string | null | undefined): void {
  if (typeof name === "string") names.add(name);
}
