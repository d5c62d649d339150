/** `sidecar --subscribe`: webhook relays from other participants' topics to the sidecar's application. */

import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { ConnectedClient } from "../../node/client/client.ts";
import { grpcDial } from "../../node/client/connection/connection.ts";
import { systemTime } from "../../node/client/time.ts";
import {
  carry,
  openTarget,
  RemoteConsumer,
  withoutTokens,
  type Source,
  type Target,
} from "../../sidecar/relay/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { Log } from "../../runtime/base/telemetry/logs/index.ts";
import type { Security } from "../../runtime/net/index.ts";
import type { Subscription } from "./subscription.ts";

export interface SubscriptionsOptions {
  /** The application's participant, and so the consumer's name, which all its replicas share. */
  readonly consumer: string;
  readonly atOnce: number | undefined;
  /** Lets the application tell the sidecar's requests from those of others. */
  readonly token: string;
  readonly coordinators: readonly string[];
  readonly security: Security;
  readonly log: Log;
}

const ATTEMPTS = 10;
const PROBE_MS = 100;
/** An application that has not opened its port after so long is named in the log. */
const WARN_AFTER_MS = 30_000;
const RETRY_MS = 5_000;
const REGISTER_MS = 200;
/** Nodes that start together find each other within this time. */
const UNLOGGED_MS = 3_000;

export class Subscriptions {
  private readonly options: SubscriptionsOptions;
  private readonly routes: readonly { readonly source: Source; readonly target: Target }[];
  private stopped = new AbortController();
  /** Aborted when a stop has waited long enough for the requests that are under way. */
  private cut = new AbortController();
  private running: Promise<unknown> = Promise.resolve();

  /** Connects to nothing yet. @throws NemconError USAGE */
  constructor(subscriptions: readonly Subscription[], options: SubscriptionsOptions) {
    const access = { headers: [["Nemcon-Token", options.token]] } as const;
    this.options = options;
    const isAtOnce = options.atOnce !== undefined;
    this.routes = subscriptions.map(({ url, ...source }) => ({
      source,
      target: openTarget(url, { source, access, isAtOnce }),
    }));
  }

  /** May be called again after a stop. */
  start(): void {
    [this.stopped, this.cut] = [new AbortController(), new AbortController()];
    const { coordinators, security } = this.options;
    const client = new ConnectedClient(coordinators, {}, { dial: grpcDial(security), time: systemTime });
    const relays = this.routes.map(({ source, target }) => this.relay(client, source, target));
    this.running = Promise.all(relays).finally(() => client.close());
  }

  /** Resolves when no request to the application is under way, and the consumers' positions are stored. */
  async stop(limitMs: number): Promise<void> {
    const { stopped, cut } = this;
    stopped.abort();
    await Promise.race([this.running, sleep(limitMs, undefined, { ref: false })]);
    cut.abort();
  }

  /** Resolves when a stop has ended all deliveries. */
  async ended(): Promise<void> {
    await this.running;
  }

  /** Outwaits every failure but the application's own refusal of all events. */
  private async relay(client: ConnectedClient, source: Source, target: Target): Promise<void> {
    const { consumer, atOnce, log } = this.options;
    const { signal } = this.stopped;
    const name = `The subscription ${source.participant}/${source.topic}`;
    const note = (text: string): void => log.warn(withoutTokens(`${name}: ${text}`));
    let logged = "";
    const onBegin = (): void => {
      if (logged === "") log.info(withoutTokens(`${name} delivers to ${target.address}`));
    };
    const options = {
      source,
      consumer,
      inbox: consumer,
      attempts: ATTEMPTS,
      atOnce,
      signal,
      cut: this.cut.signal,
      note,
      onBegin,
    };
    await this.register(new RemoteConsumer(client, source, consumer), name);
    await this.waitForPort(new URL(target.address), note);
    while (!signal.aborted)
      try {
        await carry(client, target, options);
      } catch (thrown) {
        const { reason, message } = NemconError.from(thrown);
        if (reason === "CONFIG_INVALID") return log.error(`${name}: ${message} Restart the sidecar to resume it.`);
        if (message !== logged && !signal.aborted)
          log.error(`${name} waits${reason === "CONSUMER_STOPPED" ? "" : ", and no message is lost"}: ${message}`);
        logged = message;
        await this.pause(RETRY_MS);
      }
  }

  /** Handled messages are kept only for a time, so this tries often, and does not wait for the application. */
  private async register(consumer: RemoteConsumer, name: string): Promise<void> {
    const { log } = this.options;
    const { signal } = this.stopped;
    const startMs = performance.now();
    let logged = "";
    while (!signal.aborted)
      try {
        const remark = await consumer.register(signal);
        if (remark?.kind === "unused") log.info(remark.text);
        if (remark?.kind === "late") log.warn(`${name}: ${remark.text}`);
        return;
      } catch (thrown) {
        const { reason, message } = NemconError.from(thrown);
        if (reason !== logged && !signal.aborted && performance.now() - startMs >= UNLOGGED_MS) {
          log.error(`${name} waits for its topic: ${message}`);
          logged = reason;
        }
        await this.pause(reason === "CALLER_REFUSED" || reason === "CONSUMER_STOPPED" ? RETRY_MS : REGISTER_MS);
      }
  }

  private async waitForPort({ protocol, host, hostname, port }: URL, note: (text: string) => void): Promise<void> {
    const { signal } = this.stopped;
    const address = {
      host: hostname.replaceAll(/[[\]]/g, ""),
      port: Number(port) || (protocol === "http:" ? 80 : 443),
    };
    const warning = setTimeout(() => note(`It begins when the application listens on ${host}.`), WARN_AFTER_MS);
    while (!signal.aborted) {
      const socket = connect(address);
      const isOpen = await once(socket, "connect", { signal }).then(
        () => true,
        () => false,
      );
      socket.destroy();
      if (isOpen) break;
      await this.pause(PROBE_MS);
    }
    clearTimeout(warning);
  }

  private pause(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.stopped.signal }).catch(() => undefined);
  }
}
