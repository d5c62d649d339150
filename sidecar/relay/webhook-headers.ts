/** The headers of a webhook's requests: authentication, the user's own, and signatures by Standard Webhooks. */

import { createHmac } from "node:crypto";
import { unescape } from "node:querystring";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { CONTEXT_HEADER, NO_TRANSACTION } from "../../runtime/base/values/index.ts";
import type { Access } from "./target.ts";

/** The relay or `fetch` sets these. */
const RESERVED =
  /^(content-(type|length)|host|connection|keep-alive|transfer-encoding|upgrade|expect|webhook-(id|timestamp|signature))$/i;
const SECRET = /^(?:whsec_)?([A-Za-z0-9+/]+={0,2})$/;
/** The specification's least size of a secret. */
const SECRET_BYTES = 24;

export class WebhookHeaders {
  private readonly constant = new Headers({
    "content-type": "application/cloudevents+json",
    [CONTEXT_HEADER]: NO_TRANSACTION,
  });
  private readonly keys: readonly Buffer[];
  private readonly secrets: string[];

  /** @throws NemconError USAGE */
  constructor(url: URL, { password = unescape(url.password), token, headers = [], secrets = [] }: Access) {
    const user = unescape(url.username);
    this.secrets = [user, password, ...secrets];
    if (user + password !== "")
      this.add("Authorization", `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`);
    if (token !== undefined) this.add("Authorization", `Bearer ${token.trim()}`);
    for (const [name, value] of headers) this.add(name, value.trim());
    // RFC 6750, 2.3.
    if (url.searchParams.has("access_token")) this.constant.set("cache-control", "no-store");
    this.keys = secrets.map(keyOf);
  }

  /** The time is that of the attempt: a receiver refuses old ones, which may be replays. */
  of(id: string, body: string): Headers {
    const seconds = String(Math.floor(Date.now() / 1_000));
    const headers = new Headers(this.constant);
    headers.set("webhook-id", id);
    headers.set("webhook-timestamp", seconds);
    const signatures = this.keys.map(
      (key) => `v1,${createHmac("sha256", key).update(`${id}.${seconds}.${body}`).digest("base64")}`,
    );
    if (signatures.length > 0) headers.set("webhook-signature", signatures.join(" "));
    return headers;
  }

  /** @param sent from `of` */
  secretsOf(sent: Headers): string[] {
    return [...this.secrets, ...(sent.get("webhook-signature") ?? "").split(/ ?v1,/)];
  }

  /** Checks the value itself, since the error of `Headers` would show it. */
  private add(name: string, value: string): void {
    if (RESERVED.test(name)) throw new NemconError("USAGE", `The relay sets the header ${name} itself.`);
    if (this.constant.has(name))
      throw new NemconError("USAGE", `The header ${name} is given twice: see the URL, --token-env and --header-env.`);
    if (!/^[\t -~]*$/.test(value))
      throw new NemconError("USAGE", `The value for the header ${name} has a line end, or is not ASCII.`);
    this.constant.set(name, value);
    // A receiver may repeat a credential without its scheme, or one cookie of several.
    this.secrets.push(
      value,
      value.replace(/^\S+ +/, ""),
      ...value.split(/; */).map((pair) => pair.replace(/^[^=]*=(?=[^=])/, "")),
    );
  }
}

function keyOf(secret: string): Buffer {
  const key = Buffer.from(SECRET.exec(secret)?.[1] ?? "", "base64");
  if (key.length >= SECRET_BYTES) return key;
  throw new NemconError(
    "USAGE",
    `A secret for signatures is whsec_ and at least ${SECRET_BYTES} bytes in base64. Make one: echo whsec_$(openssl rand -base64 32)`,
  );
}
