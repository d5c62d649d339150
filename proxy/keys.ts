/** Whose an Idempotency-Key is at the proxy: that of a user, who is known by a header, at one tenant. */

import { createHash, randomBytes } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { headerOf } from "./headers.ts";
import type { ProxyOptions } from "./options.ts";

const PUBLIC = "public";
/** Its value is a random part, and a hash of the other cookies that the client had when it got this one. */
const OWN_COOKIE = /^nemcon-user=[\w-]{22}\.([\w-]{22})$/;
const UNSHARED = /\b(?:private|no-store)\b/i;
/** Browsers keep no cookie for longer than 400 days. */
const COOKIE_ATTRIBUTES = "Path=/; Max-Age=34560000; HttpOnly; SameSite=Lax";

export class KeyOwners {
  private readonly options: Pick<ProxyOptions, "keyUser" | "keyTenant">;

  constructor(options: KeyOwners["options"]) {
    this.options = options;
  }

  /** @returns empty: the request names no user */
  userOf(request: IncomingMessage): string {
    const { keyUser } = this.options;
    const value = keyUser === null ? PUBLIC : (headerOf(request, keyUser) ?? "");
    if (keyUser !== "cookie") return value;
    const { own, others } = cookiesIn(value);
    // A client whose other cookies have not changed may be repeating a request from before it had the proxy's.
    const isUnchanged = others !== "" && OWN_COOKIE.exec(own ?? "")?.[1] === hashOf(others);
    return own === undefined ? value : isUnchanged ? others : own;
  }

  /**
   * Rails and Laravel renew their cookies with each response, so the header Cookie differs between a request and its retry.
   * A browser therefore gets one that stays, but only with a response that no shared cache would keep.
   *
   * @returns the value of Set-Cookie; null: the client gets none
   */
  cookieFor(request: IncomingMessage, { headers }: IncomingMessage): string | null {
    if (this.options.keyUser !== "cookie") return null;
    const { own, others } = cookiesIn(request.headers.cookie ?? "");
    const isPrivate = "set-cookie" in headers || (others !== "" && UNSHARED.test(headers["cache-control"] ?? ""));
    if (own !== undefined || !isPrivate) return null;
    return `nemcon-user=${randomBytes(16).toString("base64url")}.${hashOf(others)}; ${COOKIE_ATTRIBUTES}`;
  }

  /** @returns a hash; empty: the request names no tenant */
  tenantOf(request: IncomingMessage): string {
    const { keyTenant } = this.options;
    const value = keyTenant === null ? "" : (headerOf(request, keyTenant) ?? "");
    const name = keyTenant === "host" ? nameIn(value) : value;
    return name === "" ? "" : hashOf(name);
  }
}

function cookiesIn(header: string): { readonly own: string | undefined; readonly others: string } {
  const all = header.split(/;\s*/);
  const own = all.find((each) => OWN_COOKIE.test(each));
  return { own, others: all.filter((each) => each !== own).join("; ") };
}

function hashOf(text: string): string {
  return createHash("sha256").update(text).digest("base64url").slice(0, 22);
}

/** A port or an address tells replicas apart, and a retry may go to another replica. */
function nameIn(host: string): string {
  const name = host.toLowerCase().replace(/\.?(?::\d*)?$/, "");
  return name === "localhost" || isIP(name.replaceAll(/[[\]]/g, "")) !== 0 ? "" : name;
}
