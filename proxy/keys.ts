/** Whose an Idempotency-Key is at the proxy: that of a user, who is known by a header, at one tenant. */

import { createHash, randomBytes } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { headerOf } from "./headers.ts";
import type { ProxyOptions } from "./options.ts";

const PUBLIC = "public";
const OWN_COOKIE = /(?:^|;)\s*(nemcon-user=[\w-]{22})\s*(?:;|$)/;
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
    return keyUser === "cookie" ? (OWN_COOKIE.exec(value)?.[1] ?? value) : value;
  }

  /**
   * Rails and Laravel renew their cookies with each response, so the header Cookie differs between a request and its retry.
   * A browser therefore gets one that stays. It goes only with the application's cookies, so that other responses can be cached.
   *
   * @returns the value of Set-Cookie; null: the client needs none
   */
  cookieFor(request: IncomingMessage): string | null {
    if (this.options.keyUser !== "cookie" || OWN_COOKIE.test(request.headers.cookie ?? "")) return null;
    return `nemcon-user=${randomBytes(16).toString("base64url")}; ${COOKIE_ATTRIBUTES}`;
  }

  /** @returns a hash; empty: the request names no tenant */
  tenantOf(request: IncomingMessage): string {
    const { keyTenant } = this.options;
    const value = keyTenant === null ? "" : (headerOf(request, keyTenant) ?? "");
    const name = keyTenant === "host" ? nameIn(value) : value;
    return name === "" ? "" : createHash("sha256").update(name).digest("base64url").slice(0, 22);
  }
}

/** A port or an address tells replicas apart, and a retry may go to another replica. */
function nameIn(host: string): string {
  const name = host.toLowerCase().replace(/\.?(?::\d*)?$/, "");
  return name === "localhost" || isIP(name.replaceAll(/[[\]]/g, "")) !== 0 ? "" : name;
}
