/** The journal of release 55c67ae: rows of format 1, redo of version 2, no archive, and no service in its metadata. */

import { transactionId } from "../../../../protocols/index.ts";
import type { Entry } from "../../../engine/index.ts";
import { checksumOver, META_KEYS } from "../../meta.ts";
import type { EarlierFormat } from "../earlier-format.ts";
import { redoConverter } from "./redo.ts";
import { readRow } from "./rows.ts";

const KEYS = [
  "anchorChain",
  "anchorSequence",
  "cluster",
  "created",
  "format",
  "incarnation",
  "log",
  "node",
  "role",
  "starts",
];

export const release55c67ae: EarlierFormat = {
  release: "55c67ae",
  tables: ["nemcon_meta", "nemcon_journal"],
  // Its format is 1, as that of later releases: only the keys under the checksum tell them apart.
  metaValues: (values) => {
    if (values["checksum"] !== checksumOver(KEYS, values)) return null;
    const complete = { ...values, service: values["node"] };
    return { ...complete, checksum: checksumOver(META_KEYS, complete) };
  },
  rowReader: (database, { node, incarnation }) => {
    const convertRedo = redoConverter(database);
    // No id of this release names its acceptors.
    const unnamedBelow = transactionId(node, incarnation + 1, 0);
    const converted = (entry: Entry): Entry => {
      if (entry.kind === "group") return entry.isOver ? entry : { ...entry, unnamedBelow };
      if (entry.kind !== "record") return entry;
      const { record } = entry;
      const hasRedo = record.kind === "prepare" || record.kind === "paxos-prepare";
      if (!hasRedo || record.redo === null || record.redo.length === 0) return entry;
      return { ...entry, record: { ...record, redo: convertRedo(record.redo) } };
    };
    return (body) => readRow(body).map(converted);
  },
};
