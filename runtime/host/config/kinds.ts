/**
 * The types of configuration values. Each describes in one phrase what it expects, so that all error messages about a
 * key read the same.
 */

import { z } from "zod";
import { NemconError } from "../../base/errors/index.ts";
import { databaseKindOf, isGrpcAddress, isUrl, splitAddress } from "../../base/values/index.ts";
import { readAddress } from "./address.ts";

/** The longest wait that a timer of Node.js supports, rounded down to days. */
const DAYS_24_MS = 24 * 86_400_000;

export function nodeName(): z.ZodString {
  const error = 'a name: a letter, then up to 62 letters, digits, "_" or "-"';
  return z.string({ error }).regex(/^[A-Za-z][A-Za-z0-9_-]{0,62}$/, { error });
}

export function path(): z.ZodString {
  const error = "a path";
  return z.string({ error }).regex(/^[^\0]+$/, { error });
}

const addressError = "an address: host:port, like 127.0.0.1:7410";

export function address(): z.ZodString {
  return z.string({ error: addressError }).refine((text) => readAddress(text) !== null, { error: addressError });
}

/** Addresses to connect to, so port 0 is not allowed. */
export function addresses(): z.ZodArray<z.ZodString> {
  const error = "a list of one or more addresses, like [127.0.0.1:7410]";
  const reachable = address().refine((text) => !text.endsWith(":0"), { error: addressError });
  return z.array(reachable, { error }).min(1, { error });
}

function whole(what: string, least: number, most: number): z.ZodNumber {
  const error = `a whole number${what} from ${least} to ${most}`;
  return z.number({ error }).int({ error }).min(least, { error }).max(most, { error });
}

export function milliseconds(least = 1, most = DAYS_24_MS): z.ZodNumber {
  return whole(" of milliseconds", least, most);
}

/** Retention times may be longer than timers: up to ten years. */
export function retentionMilliseconds(): z.ZodNumber {
  return whole(" of milliseconds", 1000, 3650 * 86_400_000);
}

export function bytes(least: number, most: number): z.ZodNumber {
  return whole(" of bytes", least, most);
}

/** Lets editors accept `5s` and `32MB`, which are numbers by the time that a schema checks them. */
export function withUnits({
  jsonSchema,
  path: at,
}: {
  readonly jsonSchema: object;
  readonly path: readonly PropertyKey[];
}): void {
  if (/(Ms|Bytes)$/.test(String(at.at(-1)))) Object.assign(jsonSchema, { type: ["integer", "string"] });
}

export function count(least: number, most: number): z.ZodNumber {
  return whole("", least, most);
}

export function oneOf<const T extends readonly [string, ...string[]]>(names: T): z.ZodEnum<{ [K in T[number]]: K }> {
  return z.enum(names, { error: names.length === 1 ? `"${names[0]}"` : `one of ${names.join(", ")}` });
}

const acceptorsError = "a list of 1, 3 or 5 acceptors, each once, like [acceptor-1@127.0.0.1:7450], or an empty one";

/** A list of `name@host:port`. Their number must be odd, since one acceptor more would not tolerate another failure. */
export function acceptorList(): z.ZodArray<z.ZodString> {
  return z
    .array(
      z.string({ error: acceptorsError }).refine((text) => parseNodeAddress(text) !== null, { error: acceptorsError }),
      { error: acceptorsError },
    )
    .refine((list) => list.length === 0 || (list.length % 2 === 1 && list.length <= MOST_ACCEPTORS), {
      error: acceptorsError,
    })
    .refine((list) => areDifferent(list.map((text) => parseNodeAddress(text)?.node)), { error: acceptorsError })
    .refine((list) => areDifferent(list.map((text) => parseNodeAddress(text)?.address)), { error: acceptorsError });
}

/**
 * Checks a group of acceptors that an operator gives: the rules of the configuration, and at least one.
 *
 * @throws NemconError INVALID_REQUEST
 */
export function readGroup(list: readonly string[]): readonly NodeAddress[] {
  const { success } = acceptorList().min(1).safeParse(list);
  if (!success)
    throw new NemconError(
      "INVALID_REQUEST",
      `This list of ${list.length} is not a valid group of acceptors: name 1, 3 or 5, each once and each at an address of its own, like acceptor-1@127.0.0.1:7450.`,
    );
  return list.map(parseNodeAddress).filter((member) => member !== null);
}

function areDifferent(all: readonly unknown[]): boolean {
  return new Set(all).size === all.length;
}

/** Five acceptors tolerate two failures. */
const MOST_ACCEPTORS = 5;

export interface NodeAddress {
  readonly node: string;
  /** `host:port`. */
  readonly address: string;
}

/** The parts of `name@host:port`; null: the text has another form. */
export function parseNodeAddress(text: string): NodeAddress | null {
  const at = text.indexOf("@");
  const [node, address] = [text.slice(0, at), text.slice(at + 1)];
  if (!/^[A-Za-z][A-Za-z0-9_-]{0,62}$/.test(node) || readAddress(address) === null || address.endsWith(":0"))
    return null;
  return { node, address };
}

export function databaseAddress(): z.ZodString {
  const error =
    "a path, or an address like postgres://user@host/name, mariadb://user@host/name, http://host/path or grpc://host:port";
  const isValid = (text: string): boolean => {
    const kind = databaseKindOf(text);
    return kind === "sqlite" ? !isUrl(text) : kind === "application" ? URL.canParse(text) : splitAddress(text) !== null;
  };
  return z
    .string({ error })
    .regex(/^[^\0]+$/, { error })
    .refine(isValid, { error })
    .superRefine((text, context) => {
      const message = isGrpcAddress(text) && URL.canParse(text) ? expectedOfGrpc(new URL(text)) : null;
      if (message !== null) context.addIssue({ code: "custom", message });
    });
}

/** What an application's gRPC address should be instead; null: all of its parts can be honoured. */
function expectedOfGrpc({ port, pathname, search, hash }: URL): string | null {
  if (search !== "")
    return "a gRPC address without parameters (write grpcs:// for TLS, name your own authority in NODE_EXTRA_CA_CERTS, and send a secret as user:password@; client certificates and bearer tokens are not supported)";
  if (pathname.length > 1 || hash !== "") return "a gRPC address without a path or a fragment, like grpc://host:port";
  return Number(port) === 0 ? "a gRPC address with a port, like grpc://host:50051" : null;
}
