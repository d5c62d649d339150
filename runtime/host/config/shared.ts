/** Configuration keys that several roles have. */

import { z } from "zod";
import { databaseKindOf, splitAddress } from "../../base/values/index.ts";
import { address, bytes, count, milliseconds, nodeName, oneOf } from "./kinds.ts";

const MiB = 1024 * 1024;
const GiB = 1024 * MiB;

export const logLevels = ["trace", "debug", "info", "warn", "error", "fatal", "silent"] as const;
export type LogLevel = (typeof logLevels)[number];

export const cluster = nodeName()
  .default("nemcon")
  .describe("The cluster's name. Nodes of different clusters refuse to connect to each other.");

export const node = nodeName().describe(
  "This node's name, which must be unique in the cluster. Never reuse it for another node, since journals and transaction ids contain it. The name is optional for a coordinator that has `journal` set.",
);

export function listen(standard: string): z.ZodDefault<z.ZodString> {
  return address()
    .default(standard)
    .describe(
      "The host:port to listen on. Without TLS it must be a loopback address, unless `plaintext` is allowed. Port 0 chooses a free port.",
    );
}

const addressOrNone = z
  .string({ error: "an address" })
  .refine((text) => text === "" || (address().safeParse(text).success && !text.endsWith(":0")), {
    error: "an address with a port, like 10.0.0.1:7410",
  })
  .default("");

export const ownAddress = addressOrNone.describe(
  "The host:port at which other nodes reach this process. Without this key they use the address on which the process listens.",
);

export const probes = addressOrNone.describe(
  "An additional host:port that serves only the health checks /livez and /readyz, without TLS or authentication.",
);

export const zone = z
  .string({ error: "a name" })
  .max(63, { error: "a name of up to 63 characters" })
  .default("")
  .describe("For replicas (see `journal`): the availability zone of this replica, which `nemcon members` shows.");

/** @param words what it takes beside an address */
export function sharedJournal(...words: readonly string[]): z.ZodDefault<z.ZodString> {
  const error = [...words.map((word) => `"${word}"`), "an address like postgres://user@host/name"].join(", or ");
  const isValid = (text: string): boolean =>
    text === "" || words.includes(text) || (databaseKindOf(text) === "postgres" && splitAddress(text) !== null);
  return z.string({ error }).refine(isValid, { error }).default("");
}

export const leaseMs = milliseconds(300, 600_000)
  .default(3_000)
  .describe(
    "For replicas (see `journal`): the length of the lease on a journal. If the replica that holds a journal writes nothing to it for this long, another replica takes over.",
  );

const trace = z
  .string({ error: "a path" })
  .default("")
  .describe(
    "A file in which this node records every step, message and forced write (docs/internals/formats.md). `{node}` in the path is replaced by the node's name, since one replica may run several nodes.",
  );

export const peers = count(1, 100_000)
  .default(1_000)
  .describe(
    "The maximum number of other nodes that this node remembers. Every node that has ever connected counts. At the limit, nodes with new names are refused.",
  );

/** Limits of servers that clients do not call. */
export const peerLimits = z.strictObject({ peers }).prefault({}).describe("Limits on the nodes that may connect.");

export const host = z
  .string({ error: "a name" })
  .max(255, { error: "a name of up to 255 characters" })
  .default("")
  .describe(
    "The name of the computer that this node runs on. Traces count only messages between different computers, and a node without this key counts as a separate computer.",
  );

/** A PEM file. */
function pem(): z.ZodDefault<z.ZodString> {
  return z.string({ error: "a path" }).default("");
}

export const tls = z
  .strictObject({
    certificate: pem().describe(
      "This node's certificate, a PEM file (docs/operate/security.md). Setting it turns TLS on.",
    ),
    key: pem().describe("The certificate's private key, a PEM file."),
    authority: pem().describe(
      "A PEM file with the certificate authorities (CAs) that this node trusts to identify nodes and callers.",
    ),
  })
  .prefault({})
  .refine(
    ({ certificate, key, authority }) => [certificate, key, authority].every((file) => (file === "") === (key === "")),
    {
      error: "all three of certificate, key and authority, or none",
    },
  )
  .describe("Mutual TLS, which encrypts connections and authenticates both ends.");

export const callers = z
  .string({ error: "a path" })
  .default("")
  .describe(
    "A YAML file that says what each caller may do (docs/operate/security.md). Without this file, every caller has all rights.",
  );

export const plaintext = oneOf(["refused", "allowed"])
  .default("refused")
  .describe(
    "Whether this node may talk to other machines without TLS, also to a database whose address says nothing about TLS. Allow it only where something else protects all connections, such as a service mesh.",
  );

const usersError = "a list of users, like [www-data, 1001]";

export const localUsers = z
  .array(z.union([z.string(), z.int()], { error: usersError }), { error: usersError })
  .default([])
  .describe(
    "The users of this machine, by name or number, whom a port without TLS admits beside the server's own user and root. `all` admits every user.",
  );

export const wal = z
  .strictObject({
    extendBytes: bytes(0, 4 * GiB)
      .default(32 * MiB)
      .describe(
        "The size of SQLite's write-ahead log. The file is preallocated at startup, which makes forced writes faster, and is checkpointed before it outgrows this size.",
      ),
  })
  .prefault({})
  .describe("SQLite's write-ahead log, in bytes.");

export const stopMs = milliseconds(0)
  .default(5_000)
  .describe("How long a graceful shutdown waits for transactions and requests in flight.");

export const links = z
  .strictObject({
    pingMs: milliseconds()
      .default(5_000)
      .describe("This node pings a peer from which it has received nothing for this long."),
    pingTimeoutMs: milliseconds()
      .default(3_000)
      .describe("How long this node waits for the answer to a ping before it treats the link as broken."),
  })
  .prefault({})
  .describe("Links between nodes.");

export const log = z
  .strictObject({
    level: oneOf(logLevels).default("info").describe("The lowest severity that is logged."),
  })
  .prefault({})
  .describe("The log: JSON lines on stderr.");

/** The last keys of every role's configuration. */
export const common = { probes, links, tls, plaintext, localUsers, callers, wal, log, trace };
