/** Opens a session of PostgreSQL: at the host that takes writes, with the security and the settings that were asked for. */

import type { Client, ClientConfig, DatabaseError } from "pg";
import { socketWithSharedLookup } from "../../base/dns/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import { isUntrusted, tlsOptionsOf } from "./address.ts";
import { driverTooOld, loadDriver, noTls, refusedByServer, untrusted } from "./driver.ts";
import { passwordFromFile } from "./password-file.ts";
import type { PostgresAddress, PostgresHost } from "./postgres-address.ts";
import { OWN_SESSION_SETTINGS, REQUIRED_SETTINGS, SET_KNOWN } from "./postgres-settings.ts";
import { checkPgClient, type PgClient } from "./private-members.ts";

export interface PostgresSession {
  readonly client: Client;
  readonly id: number;
  /** Whether the settings came with the start of the session, so that RESET ALL keeps them. A pooler drops them. */
  readonly hasSettings: boolean;
  /** Whether something between client and server has answered the start of the session. */
  readonly isProxied: boolean;
}

export interface SessionWish {
  readonly name: string;
  readonly settings: Readonly<Record<string, string>>;
  /** true: the database's limits on idle sessions and long transactions hold. Default: only nemcon's statements run. */
  readonly isForCallers?: boolean;
}

/** A setting that only shows whether the others have arrived. */
const WITNESS = "nemcon.settings";
const FACTS = `SELECT pg_backend_pid(), pg_is_in_recovery(), current_setting('transaction_read_only'),
  current_setting('${WITNESS}', true)`;

export class Connector {
  private readonly address: PostgresAddress;
  /** The one that was reached last comes first. */
  private hosts: readonly PostgresHost[];

  constructor(address: PostgresAddress) {
    this.address = address;
    this.hosts = address.hosts;
  }

  /** @throws NemconError if no host will let it in before somebody corrects the address or the rights */
  async open(wish: SessionWish): Promise<PostgresSession> {
    const failures: Error[] = [];
    for (const host of this.hosts)
      try {
        const session = await this.openAt(host, wish, { tls: this.address.tls.mode !== "disable", options: true });
        this.hosts = [host, ...this.hosts.filter((other) => other !== host)];
        return session;
      } catch (error) {
        failures.push(error as Error);
      }
    const [first] = failures;
    if (first !== undefined && (failures.length === 1 || failures.every((each) => each instanceof NemconError)))
      throw first;
    throw new Error(failures.map(({ message }, at) => `${this.hosts[at]?.host}: ${message}`).join("; "));
  }

  private async openAt(
    host: PostgresHost,
    wish: SessionWish,
    tries: { tls: boolean; options: boolean },
  ): Promise<PostgresSession> {
    const { tls, switches, connectMs, needsChannelBinding } = this.address;
    const client = await this.clientFor(host, wish, tries);
    const close = (): void => void client.connection.stream.destroy();
    const binding = needsChannelBinding ? demandChannelBinding(client, close) : null;
    const late = setTimeout(close, 2 * connectMs);
    try {
      await client.on("error", () => undefined).connect();
      if (binding?.isOffered === false) throw noChannelBinding();
      const { rows } = await client.query<[number, boolean, string, string | null]>({ text: FACTS, rowMode: "array" });
      const [id, isStandby, readOnly, witness] = rows[0] ?? [];
      if (isStandby === true)
        throw new Error("it is a standby, which takes no writes. Name the primary in the address.");
      if (readOnly === "on")
        throw new Error("it is read-only. To let it take writes, set default_transaction_read_only = off.");
      const hasSettings = witness === "on";
      if (!hasSettings && switches.length > 0)
        throw refusedByServer(`its pooler does not pass on the options ${switches.join(" ")}`);
      const late = { ...(!hasSettings && REQUIRED_SETTINGS), ...(wish.isForCallers !== true && OWN_SESSION_SETTINGS) };
      if (Object.keys(late).length > 0) await client.query(SET_KNOWN, [Object.keys(late), Object.values(late)]);
      return { client, id: Number(id), hasSettings, isProxied: client.processID !== Number(id) };
    } catch (thrown) {
      close();
      const error = thrown as DatabaseError;
      const { code = "", message } = error;
      if (binding?.isRefused === true) throw noChannelBinding();
      if (tries.options && /^(08P01|0A000|XX000)$/.test(code) && /option|startup parameter/i.test(message))
        return await this.openAt(host, wish, { ...tries, options: false });
      if (message.includes("does not support SSL")) {
        if (tls.mode !== "prefer") throw noTls();
        return await this.openAt(host, wish, { ...tries, tls: false });
      }
      if (isUntrusted(error)) throw untrusted(message, "sslrootcert=FILE", "sslmode=no-verify");
      const isFinal =
        /^(28|3D|42501|42704|22023)/.test(code) || /^SASL|authentication failed|no such database/.test(message);
      throw isFinal ? refusedByServer(message) : error;
    } finally {
      clearTimeout(late);
    }
  }

  private async clientFor(
    { host, port, name }: PostgresHost,
    wish: SessionWish,
    tries: { tls: boolean; options: boolean },
  ): Promise<PgClient> {
    // Before 8.15 the driver has only a default export.
    const { Client } = (await loadDriver("pg", () => import("pg"))).default;
    const { user, password, database, tls, switches, connectMs, needsChannelBinding } = this.address;
    // The driver calls this only if the server asks for a password, and has then chosen the default user and database.
    const fromFile = (): string =>
      passwordFromFile({ host, port, name, database: client.database ?? "", user: client.user ?? "" });
    const config: ClientConfig & { enableChannelBinding: boolean } = {
      host,
      port,
      ...(user !== "" && { user }),
      password: password || process.env["PGPASSWORD"] || fromFile,
      ...(database !== "" && { database }),
      ssl: tries.tls && !host.startsWith("/") && tlsOptionsOf(tls, name),
      enableChannelBinding: needsChannelBinding,
      application_name: wish.name,
      connectionTimeoutMillis: connectMs,
      keepAlive: true,
    };
    // Every version of the driver takes a socket, and only later ones the function that its types ask for.
    if (!host.startsWith("/")) Object.assign(config, { stream: socketWithSharedLookup() });
    const client: Client = new Client(config);
    checkPgClient(client);
    if (needsChannelBinding && !("enableChannelBinding" in client)) throw driverTooOld("pg", "8.14");
    const flags = Object.entries({ ...wish.settings, ...REQUIRED_SETTINGS, [WITNESS]: "on" }).map(
      ([setting, value]) => `-c ${setting}=${value.replaceAll(/[\s\\]/g, "\\$&")}`,
    );
    // Not in the configuration, where the driver would put PGOPTIONS in place of none.
    client.connectionParameters.options = tries.options ? [...switches, ...flags].join(" ") : "";
    return client;
  }
}

/** A busy pooler may hide its sharing for a round. */
const ROUNDS = 3;
type SessionId = () => Promise<unknown>;

/**
 * Whether two connections through a pooler lack sessions of their own. A pooler that shares sessions gives out the one
 * that was freed last, and then both get the same; or each in turn, and then one of them gets two.
 */
export async function sharesSessions(one: SessionId, other: SessionId): Promise<boolean> {
  const seen = new Map([one, other].map((ask) => [ask, new Set<unknown>()]));
  for (let round = 0; round < ROUNDS; round += 1)
    for (const ask of [one, other, other, one]) seen.get(ask)?.add(await ask());
  const all = [...seen.values()].flatMap((ids) => [...ids]);
  return all.length !== 2 || all[0] === all[1];
}

/** The driver binds the channel only if it can. This ends any other way to log in, before a password is sent. */
function demandChannelBinding({ connection }: Client, close: () => void): { isOffered: boolean; isRefused: boolean } {
  const binding = { isOffered: false, isRefused: false };
  for (const request of ["authenticationCleartextPassword", "authenticationMD5Password", "authenticationSASL"])
    connection.on(request, ({ mechanisms = [] }: { readonly mechanisms?: readonly string[] }) => {
      binding.isOffered = mechanisms.includes("SCRAM-SHA-256-PLUS") && "encrypted" in connection.stream;
      binding.isRefused = !binding.isOffered;
      if (binding.isRefused) close();
    });
  return binding;
}

function noChannelBinding(): NemconError {
  return refusedByServer("the address has channel_binding=require, which needs TLS and a password by SCRAM");
}
