/**
 * Encodes errors as `google.rpc.Status` with `ErrorInfo` and `RetryInfo`, in the trailer that gRPC libraries with rich
 * errors read.
 */

import { Metadata, type ServiceError } from "@grpc/grpc-js";
import { fromJSON, type MessageTypeDefinition, type PackageDefinition } from "@grpc/proto-loader";
import { code as codes, errorDomain, NemconError, shorten, type Reason } from "../../base/errors/index.ts";
import { UnreadableBytes } from "../../base/packing/index.ts";

/** The name of the trailer, defined by gRPC. */
export const detailsTrailer = "grpc-status-details-bin";

const errorInfoType = "type.googleapis.com/google.rpc.ErrorInfo";
const retryInfoType = "type.googleapis.com/google.rpc.RetryInfo";

interface Messages {
  Status: { code: number; message: string; details: Messages["Any"][] };
  Any: { type: string; value: Buffer };
  /** `metadata` is a map, which is a list of entries on the wire. */
  ErrorInfo: { reason: string; domain: string; metadata: { key: string; value: string }[] };
  RetryInfo: { delay: { seconds: number; nanos: number } | null };
}

/** Fields are numbered from 1 in the order given. */
function fields(types: Readonly<Record<string, string>>): {
  readonly fields: Record<string, { id: number; type: string }>;
} {
  const all = Object.entries(types).map(([name, type], at) => {
    const isList = type.endsWith("[]");
    return [name, { id: at + 1, type: type.replace("[]", ""), ...(isList && { rule: "repeated" }) }] as const;
  });
  return { fields: Object.fromEntries(all) };
}

let definitions: PackageDefinition | undefined;

function codecOf<Name extends keyof Messages>(name: Name): MessageTypeDefinition<Messages[Name], Messages[Name]> {
  definitions ??= fromJSON(
    {
      nested: {
        Status: fields({ code: "int32", message: "string", details: "Any[]" }),
        Any: fields({ type: "string", value: "bytes" }),
        ErrorInfo: fields({ reason: "string", domain: "string", metadata: "Entry[]" }),
        Entry: fields({ key: "string", value: "string" }),
        RetryInfo: fields({ delay: "Duration" }),
        Duration: fields({ seconds: "int64", nanos: "int32" }),
      },
    },
    { longs: Number, defaults: true },
  );
  return definitions[name] as MessageTypeDefinition<Messages[Name], Messages[Name]>;
}

/** The contents of an error in gRPC form. */
export interface WireError {
  /** A gRPC status code. */
  readonly code: number;
  /** The stable reason; null: the error has none, for example because it comes from a proxy or a lost connection. */
  readonly reason: string | null;
  readonly message: string;
  /** After how many milliseconds to try again; null: not specified. */
  readonly retryAfterMs: number | null;
  /** The metadata of `ErrorInfo`. */
  readonly details: Readonly<Record<string, string>>;
}

/** A status in the form that gRPC handlers return, and that streams accept as an error. */
export interface StatusToSend {
  readonly name: string;
  readonly code: number;
  readonly message: string;
  readonly details: string;
  readonly metadata: Metadata;
}

/** Converts an error for the callback of a gRPC handler. */
export function toServiceError({
  reason,
  code,
  message: full,
  retryAfterMs = null,
  details: all = {},
}: Pick<WireError, "code" | "message"> & { readonly reason: string } & Partial<WireError>): StatusToSend {
  const message = shorten(full);
  const details = Object.fromEntries(Object.entries(all).map(([name, value]) => [name, shorten(value)]));
  const metadata = new Metadata();
  metadata.set(detailsTrailer, encodeStatus({ code, reason, message, retryAfterMs, details }));
  return { name: reason, code, message, details: message, metadata };
}

/** Converts the error of a gRPC call. If it has no readable details, only its code and text are used. */
export function fromServiceError(error: Pick<ServiceError, "code" | "details" | "metadata">): WireError {
  const plain = { code: error.code, reason: null, message: brief(error.details), retryAfterMs: null, details: {} };
  const [bytes] = error.metadata?.get(detailsTrailer) ?? [];
  if (!Buffer.isBuffer(bytes)) return plain;
  try {
    const { reason, message, retryAfterMs, details } = decodeStatus(bytes);
    return { code: error.code, reason, message: message === "" ? error.details : message, retryAfterMs, details };
  } catch (unreadable) {
    if (unreadable instanceof UnreadableBytes) return plain;
    throw unreadable;
  }
}

/** Removes the phrases that grpc-js adds around the system's error message. */
function brief(message: string): string {
  return message
    .replace(/^No connection established\. Last error: (Error: )?/, "")
    .replace(/ Resolution note:.*$/s, "")
    .replace(/\.$/, "");
}

/** The reasons for statuses that come from gRPC itself or from a proxy, and not from a server of nemcon. */
const reasonsOfCodes = new Map<number, Reason>([
  [codes.unavailable, "COORDINATOR_UNREACHABLE"],
  [codes.deadlineExceeded, "DEADLINE_EXCEEDED"],
  [codes.resourceExhausted, "MESSAGE_TOO_LARGE"],
  [codes.unimplemented, "NOT_AVAILABLE"],
]);

/**
 * The error of a gRPC call: the server's own if it sent one.
 *
 * @param otherwise makes it where the error comes from elsewhere, such as the network
 */
export function errorOfCall(
  error: ServiceError,
  otherwise: (reason: Reason, message: string) => NemconError,
): NemconError {
  const { code, reason, message, retryAfterMs, details } = fromServiceError(error);
  if (reason === null) return otherwise(reasonsOfCodes.get(code) ?? "INTERNAL", message);
  return NemconError.fromWire(reason, message, retryAfterMs === null ? { details } : { details, retryAfterMs });
}

/** Encodes a `google.rpc.Status`. */
export function encodeStatus({ code, reason, message, retryAfterMs, details }: WireError): Buffer {
  const parts: Messages["Any"][] = [];
  if (reason !== null) {
    const metadata = Object.entries(details).map(([key, value]) => withoutDefaults({ key, value }));
    parts.push({
      type: errorInfoType,
      value: encode("ErrorInfo", { reason, domain: errorDomain, metadata }),
    });
  }
  if (retryAfterMs !== null) {
    const delay = withoutDefaults({
      seconds: Math.floor(retryAfterMs / 1000),
      nanos: Math.round((retryAfterMs % 1000) * 1e6),
    });
    parts.push({ type: retryInfoType, value: encode("RetryInfo", { delay }) });
  }
  return encode("Status", { code, message, details: parts });
}

/** Decodes a `google.rpc.Status`. Details of other types and domains are ignored. @throws UnreadableBytes */
export function decodeStatus(bytes: Buffer): WireError {
  const { code, message, details: parts } = decode("Status", bytes);
  const valuesOf = (wanted: string): Buffer[] => parts.filter(({ type }) => type === wanted).map(({ value }) => value);
  const info = valuesOf(errorInfoType)
    .map((value) => decode("ErrorInfo", value))
    .findLast(({ domain }) => domain === errorDomain);
  const retry = valuesOf(retryInfoType).at(-1);
  const delay = retry === undefined ? null : (decode("RetryInfo", retry).delay ?? { seconds: 0, nanos: 0 });
  return {
    code,
    reason: info === undefined || info.reason === "" ? null : info.reason,
    message,
    retryAfterMs: delay === null ? null : Math.ceil(delay.seconds * 1000 + delay.nanos / 1e6),
    details: Object.fromEntries((info?.metadata ?? []).map(({ key, value }) => [key, value])),
  };
}

function encode<Name extends keyof Messages>(name: Name, message: Messages[Name]): Buffer {
  return codecOf(name).serialize(withoutDefaults(message));
}

/** proto3 leaves out fields that are 0 or empty, and the loader writes what it is given. */
function withoutDefaults<Message extends object>(message: Message): Message {
  return Object.fromEntries(Object.entries(message).filter(([, value]) => value !== "" && value !== 0)) as Message;
}

function decode<Name extends keyof Messages>(name: Name, bytes: Buffer): Messages[Name] {
  const codec = codecOf(name);
  try {
    return codec.deserialize(bytes);
  } catch {
    throw new UnreadableBytes(`no ${name}`);
  }
}
