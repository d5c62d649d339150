/** Configuration keys that several roles have. */

import { z } from "zod";
import { databaseKindOf, splitAddress } from "../values/index.ts";
import { address, bytes, count, milliseconds, nodeName, oneOf } from "./kinds.ts";

const MiB = 1024 * 1024;
const GiB = 1024 * MiB;

export const logLevels = ["trace", "debug", "info", "warn", "error", "fatal", "silent"] as const;
export type LogLevel = (typeof logLevels)[number];

export const cluster = nodeName()
  .default("nemcon")
  .describe("The cluster's name; nodes of different clusters never talk.");

export const node = nodeName().describe(
  "This node's name, unique in the cluster and never given to another node: journals and transaction ids carry it. A coordinator with `journal` needs none.",
);

export function listen(standard: string): z.ZodDefault<z.ZodString> {
  return address()
    .default(standard)
    .describe("Where to serve: host:port; without TLS on loopback only. Port 0 takes any free one.");
}

const addressOrNone = z
  .string({ error: "an address" })
  .refine((text) => text === "" || (address().safeParse(text).success && !text.endsWith(":0")), {
    error: "an address with a port, like 10.0.0.1:7410",
  })
  .default("");

export const ownAddress = addressOrNone.describe(
  "host:port where other nodes reach this process, if that is not where it listens; empty: it is.",
);

export const probes = addressOrNone.describe(
  "host:port that answers /livez and /readyz, to anybody and without TLS; empty: none.",
);

export const zone = z
  .string({ error: "a name" })
  .max(63, { error: "a name of up to 63 characters" })
  .default("")
  .describe("With `journal`: the zone that this replica runs in, which `nemcon members` shows.");

/** @param words what it takes beside an address */
export function sharedJournal(...words: readonly string[]): z.ZodDefault<z.ZodString> {
  const error = [...words.map((word) => `"${word}"`), "an address like postgres://user@host/name"].join(", or ");
  const isValid = (text: string): boolean =>
    text === "" || words.includes(text) || (databaseKindOf(text) === "postgres" && splitAddress(text) !== null);
  return z.string({ error }).refine(isValid, { error }).default("");
}

export const leaseMs = milliseconds(300, 600_000)
  .default(3_000)
  .describe("With `journal`: after so long without a row of a name's holder, another replica takes the name.");

const trace = z
  .string({ error: "a path" })
  .default("")
  .describe(
    "A file that gets every step, message and forced write of this node (docs/internals/formats.md); empty: none. `{node}` in it stands for the node's name: a replica may hold several.",
  );

export const peers = count(1, 100_000)
  .default(1_000)
  .describe(
    "Nodes that may be known: each name that ever linked is remembered for good, and past this a new one is refused.",
  );

/** Limits of servers that clients do not call. */
export const peerLimits = z.strictObject({ peers }).prefault({}).describe("Past these a node is refused.");

export const host = z
  .string({ error: "a name" })
  .max(255, { error: "a name of up to 255 characters" })
  .default("")
  .describe(
    "The computer this node runs on: traces count only messages between computers. Empty: a computer of its own.",
  );

/** A PEM file. */
function pem(): z.ZodDefault<z.ZodString> {
  return z.string({ error: "a path" }).default("");
}

export const tls = z
  .strictObject({
    certificate: pem().describe("This node's certificate, a PEM file (docs/operate/security.md); empty: no TLS."),
    key: pem().describe("The certificate's key, a PEM file."),
    authority: pem().describe("The certificates of the authorities whose nodes and callers are trusted, a PEM file."),
  })
  .prefault({})
  .refine(
    ({ certificate, key, authority }) => [certificate, key, authority].every((file) => (file === "") === (key === "")),
    {
      error: "all three of certificate, key and authority, or none",
    },
  )
  .describe("Protects connections, and says who is at their other end.");

export const callers = z
  .string({ error: "a path" })
  .default("")
  .describe(
    "A YAML file that says what each caller may do (docs/operate/security.md); empty: everybody may do everything.",
  );

export const plaintext = oneOf(["refused", "allowed"])
  .default("refused")
  .describe(
    "Whether this node may talk to other machines without TLS. Allow it only where something else protects all connections, such as a service mesh.",
  );

export const wal = z
  .strictObject({
    extendBytes: bytes(0, 4 * GiB)
      .default(32 * MiB)
      .describe(
        "The write-ahead log is extended to this size at start, since forced writes into an extended file are faster, and checkpointed before it grows past it.",
      ),
  })
  .prefault({})
  .describe("SQLite's write-ahead log, in bytes.");

export const stopMs = milliseconds(0)
  .default(5_000)
  .describe("How long a stop waits for transactions and requests that are under way.");

export const links = z
  .strictObject({
    pingMs: milliseconds()
      .default(5_000)
      .describe("After so long without anything from a linked node it is sent a ping."),
    pingTimeoutMs: milliseconds()
      .default(3_000)
      .describe("How long the answer to a ping may take; then the link counts as broken."),
  })
  .prefault({})
  .describe("Links between nodes.");

export const log = z
  .strictObject({
    level: oneOf(logLevels).default("info").describe("The least severe entries that are written."),
  })
  .prefault({})
  .describe("The log: JSON lines on stderr.");

/** The last keys of every role's configuration. */
export const common = { probes, links, tls, plaintext, callers, wal, log, trace };
