/** Who may do what: a YAML file names callers, as their certificates or tokens do, and their rights (docs/operate/security.md). */

import { hash, timingSafeEqual } from "node:crypto";
import { unwatchFile, watchFile } from "node:fs";
import { z } from "zod";
import { isError, NemconError, withoutFileFormat } from "../base/errors/index.ts";
import { yamlContentOf } from "../host/config/index.ts";
import { commonNameIn, isOfParticipants, nodesIn, rolesIn } from "../net/index.ts";
import { rights, type Credentials, type Right } from "../net/grpc/index.ts";
import type { Log } from "../base/telemetry/logs/index.ts";

/** Groups of operations that a participant has without its owner's doing. The owner's own have other names. */
export type OperationGroup = "sql" | "messages" | "locks" | "tickets";

const rightsOfCaller = z.array(z.enum(rights, { error: `expected ${rights.join(", ")}` }), {
  error: "expected a list of rights",
});
const caller = z.strictObject(
  {
    rights: rightsOfCaller,
    token: z
      .string()
      .regex(/^sha256:[0-9a-f]{64}$/, "expected sha256: and 64 hexadecimal digits, and never the token itself")
      .transform((text) => Buffer.from(text.slice("sha256:".length), "hex"))
      .optional(),
    operations: z.array(z.string(), { error: "expected a list of operations" }).optional(),
    rate: z.number("expected transactions a second").positive("expected transactions a second").optional(),
  },
  { error: "expected a list of rights, or an object with rights, and perhaps token, operations and rate" },
);
const file = z.record(
  z.string(),
  z.preprocess((given) => (Array.isArray(given) ? { rights: given as unknown } : given), caller),
  { error: "expected callers by their names" },
);

type KnownCaller = z.infer<typeof caller>;
type KnownCallers = ReadonlyMap<string, KnownCaller>;

interface TokenHolder {
  readonly name: string;
  /** The SHA-256 of the token. */
  readonly token: Buffer;
}

/** The rights of callers whom the file does not name. */
const OTHERS = "others";
/** The rights of participants at a coordinator, and of the application beside a node. */
const NODE: KnownCaller = { rights: ["submit"] };
const NOBODY: KnownCaller = { rights: [] };

export interface CallersOptions {
  /** The node's name, and the common name of its certificate. A caller with one of these names may use all operations. */
  readonly own: readonly string[];
  /** Empty: everybody who can connect may do everything. */
  readonly file: string;
  readonly log: Log;
  /** Whether callers have to say who they are, by a certificate or a token. */
  readonly hasTls: boolean;
  /** Whether a participant of this name is linked with this server, and passes on what its callers ask. */
  readonly passesOn: (name: string) => boolean;
  /** Whether only replicas of this server know this secret. They pass on what their callers ask. Default: none does. */
  readonly isReplicaSecret?: ((secret: string) => boolean) | undefined;
}

/** What a right allows, for messages. */
const allowed: Readonly<Record<Right, string>> = {
  submit: "run transactions or handle messages",
  read: "list transactions, topics and locks, or read metrics",
  operate: "end transactions manually or change the cluster",
};

/** How often it is looked whether the file has changed, in milliseconds. */
const LOOK_MS = 5_000;
/** So many different refusals are logged in so many milliseconds. */
const MOST_REFUSALS = 100;
const REFUSALS_MS = 60_000;

/** The callers of a server. Their file is read again when it changes. */
export class Callers {
  private readonly options: CallersOptions;
  /** null: there is no file. */
  private known: KnownCallers | null;
  private holders: readonly TokenHolder[] = [];
  /** By the common name of a certificate: the nodes that it names. That of a machine names all nodes there. */
  private readonly nodes = new Map<string, readonly string[]>();
  private readonly look: () => void;
  private refusals = { sinceMs: 0, texts: new Set<string>() };
  /** Called when the file has changed, and is in force. */
  onChange: () => void = () => undefined;

  /** @throws NemconError CONFIG_INVALID, CONFIG_UNREADABLE */
  constructor(options: CallersOptions) {
    this.options = options;
    const { file: path, log } = options;
    this.known = null;
    const read = (): void => {
      this.known = readCallers(path);
      this.holders = [...this.known].flatMap(([name, { token }]) => (token === undefined ? [] : [{ name, token }]));
    };
    if (path !== "") read();
    this.look = () => {
      try {
        read();
        this.onChange();
        log.info(`${path} has changed, and is in force`);
      } catch (thrown) {
        log.error(`${path} has changed, and its previous content stays in force: ${String(thrown)}`);
      }
    };
    if (path !== "") watchFile(path, { interval: LOOK_MS, persistent: false }, this.look);
  }

  /** Whether a caller may have a token in place of a certificate. */
  get haveTokens(): boolean {
    return this.holders.length > 0;
  }

  /**
   * Checks that a caller has one of the rights.
   *
   * @param needed empty: everybody may
   * @returns the caller's name; null: none is known
   * @throws NemconError CALLER_REFUSED
   */
  authorize(credentials: Credentials, needed: readonly Right[]): string | null {
    try {
      return this.identify(credentials, needed);
    } catch (thrown) {
      if (NemconError.is(thrown)) this.logRefusal(thrown.message);
      throw thrown;
    }
  }

  /** Logs each text once a minute, so that a stranger can't fill the log. */
  private logRefusal(text: string): void {
    const nowMs = performance.now();
    if (nowMs - this.refusals.sinceMs > REFUSALS_MS) this.refusals = { sinceMs: nowMs, texts: new Set() };
    const { texts } = this.refusals;
    if (texts.has(text) || texts.size >= MOST_REFUSALS) return;
    texts.add(text);
    this.options.log.warn(`A caller was refused: ${text}`);
  }

  private identify(credentials: Credentials, needed: readonly Right[]): string | null {
    const name = this.nameOf(credentials);
    // Where tokens are taken, those who have none, and no certificate, get as far as this.
    const isStranger = this.options.hasTls && name === null && Object.keys(credentials.certificate ?? {}).length === 0;
    if (isStranger && needed.length > 0) throw refused(name, needed);
    const isOperatorAct = needed.length > 0 && needed.every((right) => right === "operate");
    // Neither the lack of a file nor its entry for others makes every application an operator.
    if (isOperatorAct && isOfParticipants(credentials.certificate ?? {}) && this.known?.has(name ?? "") !== true)
      throw refused(name, needed);
    this.check(name, needed);
    return name;
  }

  /**
   * Checks that a caller whose name is known has one of the rights.
   *
   * @param name null: none is known
   * @throws NemconError CALLER_REFUSED
   */
  check(name: string | null, needed: readonly Right[]): void {
    if (!this.may(name, needed)) throw refused(name, needed);
  }

  /** As `check`, with an answer in place of an error. */
  may(name: string | null, needed: readonly Right[]): boolean {
    return this.known === null || needed.length === 0 || needed.some((right) => this.of(name).rights.includes(right));
  }

  /**
   * Whether a caller may run an operation at this participant.
   *
   * @param name empty: none is known
   * @param operation the name of one that the owner defines, or an `OperationGroup`; null: the rights alone count
   * @param needed one of these rights is enough
   */
  mayRun(name: string, operation: string | null, needed: readonly Right[] = ["submit"]): boolean {
    if (this.known === null || this.options.own.includes(name)) return true;
    const { rights: own, operations } = this.of(name);
    return (
      needed.some((right) => own.includes(right)) && (operation === null || (operations?.includes(operation) ?? true))
    );
  }

  /** The nodes for which a caller speaks: it passes on what their callers ask. @param name as in its certificate */
  nodesOf(name: string): readonly string[] {
    return this.nodes.get(name) ?? [];
  }

  /** How many transactions a caller may begin here in a second. @param name empty: none is known */
  rateOf(name: string): number | null {
    return this.of(name).rate ?? null;
  }

  /** Ends the watch of the file. */
  close(): void {
    unwatchFile(this.options.file, this.look);
  }

  private of(name: string | null): KnownCaller {
    const { known } = this;
    if (known === null) return NOBODY;
    const own = name === null || name === OTHERS ? undefined : known.get(name);
    if (own !== undefined) return own;
    const { own: names, passesOn } = this.options;
    const isNode = name !== null && (names.includes(name) || this.nodesOf(name).some(passesOn));
    return isNode ? NODE : (known.get(OTHERS) ?? NOBODY);
  }

  private nameOf({ certificate, authorization }: Credentials): string | null {
    const [, secret, passedOn = ""] = /^Replica (\S+) ?(\S*)$/.exec(authorization) ?? [];
    if (secret !== undefined) {
      if (this.options.isReplicaSecret?.(secret) === true) return Buffer.from(passedOn, "base64url").toString() || null;
      throw new NemconError("JOURNAL_UNAVAILABLE", "Another replica has taken the transaction's coordinator over.");
    }
    const asking = /^Coordinator(?: (\S*))?$/.exec(authorization);
    if (asking !== null) {
      if (rolesIn(certificate ?? {}).some(({ role }) => role === "coordinator"))
        return Buffer.from(asking[1] ?? "", "base64url").toString() || null;
      throw new NemconError(
        "CALLER_REFUSED",
        "Only a certificate with the role coordinator may ask for another caller (docs/operate/security.md).",
      );
    }
    const token = /^bearer +(\S+)$/i.exec(authorization)?.[1];
    if (token !== undefined && this.haveTokens) {
      const holder = this.holderOf(token);
      if (!this.isOfNodes(holder)) return holder;
      throw new NemconError("CALLER_REFUSED", `${holder} is a node, and this is the token of a caller.`);
    }
    const name = certificate === undefined ? "" : commonNameIn(certificate);
    if (name === "" || certificate === undefined) return null;
    const nodes = nodesIn(certificate);
    // A machine's certificate has the machine's name, which is none of its nodes if it names them with their roles.
    const isOwner = nodes.includes(name) || (rolesIn(certificate).length > 0 && !this.options.passesOn(name));
    if (!isOwner && this.isOfNodes(name))
      throw new NemconError("CALLER_REFUSED", `${name} is a node, and this is the certificate of a caller.`);
    if (nodes.length > 0) this.nodes.set(name, nodes);
    return name;
  }

  /** Whether a node has this name, or the certificate of one or several nodes. */
  private isOfNodes(name: string): boolean {
    const { own, passesOn } = this.options;
    return own.includes(name) || passesOn(name) || this.nodesOf(name).some(passesOn);
  }

  private holderOf(token: string): string {
    const own = hash("sha256", token, "buffer");
    // All are compared, so that the time tells nothing.
    const [holder] = this.holders.filter((each) => timingSafeEqual(each.token, own));
    if (holder !== undefined) return holder.name;
    throw new NemconError("CALLER_REFUSED", "The caller's token is not known here.");
  }
}

/**
 * The header `authorization` of a request that a coordinator passes on.
 *
 * @param caller null: none is known
 * @param secret that of the replica which gets it; null: the coordinator's certificate vouches for the caller
 */
export function authorizationFor(caller: string | null, secret: string | null): string {
  const name = Buffer.from(caller ?? "").toString("base64url");
  return `${secret === null ? "Coordinator" : `Replica ${secret}`} ${name}`.trim();
}

function refused(name: string | null, needed: readonly Right[]): NemconError {
  const who = name ?? "A caller without a certificate or token";
  const what = needed.map((right) => allowed[right]).join(", nor ");
  return new NemconError("CALLER_REFUSED", `${who} may not ${what}: that needs the right ${needed.join(" or ")}.`);
}

export function readCallers(path: string): KnownCallers {
  let content: unknown;
  try {
    content = yamlContentOf(path);
  } catch (cause) {
    const what = isError(cause) ? cause.message : String(cause);
    throw new NemconError("CONFIG_UNREADABLE", `${path} can't be read: ${what}`, { cause });
  }
  const { data, error } = file.safeParse(withoutFileFormat(path, content));
  if (data !== undefined) return new Map(Object.entries(data));
  const [first] = error.issues;
  throw new NemconError("CONFIG_INVALID", `${path}: ${first?.path.join(".")}: ${first?.message}.`);
}
