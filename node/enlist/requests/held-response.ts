/**
 * Keeps a response of `node:http` back until its request is prepared. To the handler and to later middleware it looks as
 * if it were being sent. The replaced methods stay in place, since that middleware wraps them.
 */

import {
  STATUS_CODES,
  validateHeaderName,
  validateHeaderValue,
  type OutgoingHttpHeaders,
  type ServerResponse,
} from "node:http";
import { Socket } from "node:net";

import type { OrmMethod } from "../properties.ts";
import type { EncodedResponse } from "./response-body.ts";

export const HELD_BYTES = 2 ** 20;
export const TOO_LONG =
  "A streamed response is too long to hold: a joined request is answered only when it is prepared, and may stream 1 MiB until then.";

const METHODS = ["writeHead", "flushHeaders", "write", "end", "setHeader", "appendHeader", "removeHeader"] as const;
type Method = (typeof METHODS)[number];

/** The names are in lower case, and may repeat. */
export type HeaderList = readonly (readonly [name: string, value: string])[];

export interface HandlerResponse extends EncodedResponse {
  headers(): HeaderList;
  /** Whether the framework has rendered an exception as this response. Absent: it has not, or that is not known. */
  readonly isException?: boolean;
}

interface Replacement {
  readonly status: number;
  readonly headers: OutgoingHttpHeaders;
  readonly body: string | Buffer;
}

export interface HeldResponseListener {
  onEnd(response: HandlerResponse): void;
  onTooLong(): void;
}

const HOLDER = Symbol("nemcon.held-response");
type Holdable = ServerResponse & { [HOLDER]?: HeldResponse | null };
type Flag = "headersSent" | "writableEnded";

/** V8 turns an object into a slow dictionary if it gets getters of its own or loses a property, so these are shared and stay. */
const FLAGS = { headersSent: flagGetter("headersSent"), writableEnded: flagGetter("writableEnded") };

function flagGetter(name: Flag): PropertyDescriptor {
  return {
    configurable: true,
    get(this: Holdable): unknown {
      return this[HOLDER]?.flag(name) ?? Reflect.get(Object.getPrototypeOf(this) as object, name, this);
    },
  };
}

export class HeldResponse {
  private readonly response: Holdable;
  private readonly listener: HeldResponseListener;
  private readonly originals = new Map<Method, OrmMethod>();
  private readonly calls: (readonly [Method, unknown[]])[] = [];
  /** `replaced`: a failure was answered, and what the handler still sends is dropped. */
  private state: "held" | "sent" | "replaced" = "held";
  /** null: the handler has not written the head. */
  private status: number | null = null;
  private isEnded = false;
  private bytes = 0;

  constructor(response: ServerResponse, listener: HeldResponseListener) {
    this.response = response;
    this.listener = listener;
    const methods = response as unknown as Record<Method, OrmMethod>;
    for (const name of METHODS) {
      this.originals.set(name, methods[name]);
      methods[name] = (...given) => (this.state === "sent" ? this.call(name, given) : this.keep(name, given));
    }
    this.response[HOLDER] = this;
    Object.defineProperties(response, FLAGS);
  }

  /** The value that the handler sees in place of Node's. */
  flag(name: Flag): boolean {
    return this.state !== "sent" && (name === "headersSent" ? this.status !== null : this.isEnded);
  }

  /** @throws what Node would have thrown at the handler, as for a body of the wrong type */
  send(added: Readonly<Record<string, string>> = {}): void {
    const { response } = this;
    const head = this.calls.find(([method]) => method === "writeHead")?.[1];
    for (const header of Object.entries(added)) addToHead(head ?? [], header, () => this.call("setHeader", header));
    this.state = "sent";
    response[HOLDER] = null;
    response.statusCode = this.status ?? response.statusCode;
    // The wrappers of later middleware have run already.
    response.writeHead = this.originals.get("writeHead") as ServerResponse["writeHead"];
    for (const [name, given] of this.calls.splice(0)) this.call(name, given);
  }

  replace({ status, headers, body }: Replacement): void {
    if (this.state !== "held") return;
    const ending = this.calls.splice(0).at(-1)?.[1].at(-1);
    this.state = "sent";
    for (const name of this.response.getHeaderNames()) this.call("removeHeader", [name]);
    this.call("writeHead", [status, STATUS_CODES[status], { ...headers, "content-length": Buffer.byteLength(body) }]);
    this.call("end", typeof ending === "function" ? [body, ending] : [body]);
    this.state = "replaced";
  }

  private call(name: Method, given: unknown[]): unknown {
    return this.originals.get(name)?.apply(this.response, given);
  }

  private keep(name: Method, given: unknown[]): unknown {
    const isDropped = this.state === "replaced" || this.isEnded;
    if (typeof given.at(-1) === "function" && (name === "write" || isDropped))
      process.nextTick(given.pop() as OrmMethod);
    if (name.endsWith("Header")) this.changeHeader(name, given);
    else if (!isDropped && name === "writeHead") this.keepHead(given);
    else if (!isDropped) this.keepBody(name, given);
    return name === "write" ? true : this.response;
  }

  private changeHeader(name: Method, given: unknown[]): void {
    if (this.state === "replaced") return;
    if (this.status === null) return void this.call(name, given);
    throw Object.assign(new Error("Cannot set headers after they are sent to the client"), {
      code: "ERR_HTTP_HEADERS_SENT",
    });
  }

  private keepHead(given: unknown[]): void {
    if (this.status !== null) return;
    const [code, headers] = [Number(given[0]), given.at(-1)];
    // Node throws before it writes anything.
    if (!(code >= 100 && code <= 999)) this.call("writeHead", given);
    if (typeof headers === "object" && !Array.isArray(headers))
      for (const [name, value] of Object.entries(headers ?? {})) {
        validateHeaderName(name);
        validateHeaderValue(name, value as string);
      }
    this.status = this.response.statusCode = code;
    // Node adds Content-Length only to a head that it writes itself.
    if (given.length > 1) this.calls.push(["writeHead", given]);
  }

  private keepBody(name: Method, given: unknown[]): void {
    if (this.status === null) this.response.writeHead(this.response.statusCode);
    if (name === "write") {
      this.bytes += Buffer.byteLength(given[0] as string);
      if (this.bytes > HELD_BYTES) return this.listener.onTooLong();
      // The writer may use its buffer again after the callback.
      if (typeof given[0] !== "string") given[0] = Buffer.from(given[0] as Uint8Array);
    }
    this.calls.push([name, given]);
    this.isEnded = name === "end";
    if (!this.isEnded) return;
    this.keepSocket();
    const status = this.status ?? this.response.statusCode;
    this.listener.onEnd({
      status,
      header: (wanted) => this.header(wanted),
      headers: () => this.headers(),
      bytes: () => this.body(),
    });
  }

  /** The headers that were given to `writeHead`, as an object or a list, have not reached the response yet. */
  private headers(): HeaderList {
    const given = this.calls.find(([method]) => method === "writeHead")?.[1].at(-1);
    const list: unknown[] = typeof given !== "object" ? [] : Array.isArray(given) ? given : Object.entries(given ?? {});
    const flat = Array.isArray(list[0]) ? list.flat() : list;
    const ofHead = flat.flatMap((name, at) => (at % 2 === 0 ? linesOf(String(name), flat[at + 1]) : []));
    const others = Object.entries(this.response.getHeaders()).filter(([name]) => !ofHead.some(([own]) => own === name));
    return [...others.flatMap(([name, value]) => linesOf(name, value)), ...ofHead];
  }

  private header(wanted: string): string {
    return this.headers()
      .flatMap(([name, value]) => (name === wanted ? value : []))
      .join();
  }

  private body(): Buffer {
    const chunks = this.calls.flatMap(([method, [chunk, encoding]]) => {
      if (method === "writeHead") return [];
      if (typeof chunk !== "string") return ArrayBuffer.isView(chunk) ? [chunk as Uint8Array] : [];
      return [Buffer.from(chunk, typeof encoding === "string" ? (encoding as BufferEncoding) : "utf8")];
    });
    return Buffer.concat(chunks);
  }

  /** Express destroys the socket for an error after the response, which it believes to be sent. */
  private keepSocket(): void {
    const { socket, req } = this.response;
    if (req.httpVersionMajor !== 1 || !(socket instanceof Socket)) return;
    const destroy = Reflect.get(Object.getPrototypeOf(socket) as Socket, "destroy");
    if (socket.destroy !== destroy) return;
    let isOwed = false;
    socket.destroy = (error) => {
      isOwed = error === undefined && socket.readable && this.state === "held";
      return isOwed ? socket : destroy.call(socket, error);
    };
    this.response.prependOnceListener("finish", () => {
      socket.destroy = destroy;
      if (isOwed) socket.destroySoon();
    });
  }
}

function linesOf(name: string, value: unknown): HeaderList {
  return [value].flat().map((each) => [name.toLowerCase(), String(each)]);
}

/** Beside other headers, Node would keep only one value for each name of a list. @param head the arguments of `writeHead` */
export function addToHead(head: unknown[], header: [string, string], set: (header: [string, string]) => unknown): void {
  const list: unknown = head.at(-1);
  if (Array.isArray(list)) head.splice(-1, 1, [...list.flat(Array.isArray(list[0]) ? 1 : 0), ...header]);
  else set(header);
}
