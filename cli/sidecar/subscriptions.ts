/** `sidecar --subscribe`: webhook relays from other participants' topics to the sidecar's application. */

import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { ConnectedClient } from "../../client/client.ts";
import { grpcDial } from "../../client/connection/connection.ts";
import { systemTime } from "../../client/time.ts";
import { carry, noMessageYet, openTarget, withoutTokens, type Source, type Target } from "../../relay/index.ts";
import { NemconError } from "../../runtime/errors/index.ts";
import type { Log } from "../../runtime/logs/index.ts";
import type { Security } from "../../runtime/net/index.ts";
import type { MessageService } from "../../service/index.ts";
import type { Subscription } from "./subscription.ts";

export interface SubscriptionsOptions {
  /** The consumer's name, which all replicas of the application share. */
  readonly consumer: string;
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

export class Subscriptions {
  private readonly options: SubscriptionsOptions;
  private readonly routes: readonly { readonly source: Source; readonly target: Target }[];
  private readonly stopped = new AbortController();
  private running: Promise<unknown> = Promise.resolve();

  /** Connects to nothing yet. @throws NemconError USAGE */
  constructor(subscriptions: readonly Subscription[], options: SubscriptionsOptions) {
    const access = { headers: [["Nemcon-Token", options.token]] } as const;
    this.options = options;
    this.routes = subscriptions.map(({ url, ...source }) => ({ source, target: openTarget(url, { source, access }) }));
  }

  start(messages: MessageService): void {
    const { coordinators, security } = this.options;
    const client = new ConnectedClient(coordinators, {}, { dial: grpcDial(security), time: systemTime });
    const relays = this.routes.map(({ source, target }) => this.relay(client, source, target));
    this.running = Promise.all(relays).finally(() => client.close());
    for (const { source } of this.routes) void this.noteIfUnused(messages, source);
  }

  /** Resolves when no request to the application is under way, and the consumers' positions are stored. */
  async stop(limitMs: number): Promise<void> {
    this.stopped.abort();
    await Promise.race([this.running, sleep(limitMs, undefined, { ref: false })]);
  }

  /** Outwaits every failure but the application's own refusal of all events. */
  private async relay(client: ConnectedClient, source: Source, target: Target): Promise<void> {
    const { consumer, log } = this.options;
    const { signal } = this.stopped;
    const name = `The subscription ${source.participant}/${source.topic}`;
    const note = (text: string): void => log.warn(withoutTokens(`${name}: ${text}`));
    let logged = "";
    const onBegin = (): void => {
      if (logged === "") log.info(withoutTokens(`${name} delivers to ${target.address}`));
    };
    await this.waitForPort(new URL(target.address), note);
    while (!signal.aborted)
      try {
        await carry(client, target, { source, consumer, attempts: ATTEMPTS, signal, note, onBegin });
      } catch (thrown) {
        const { reason, message } = NemconError.from(thrown);
        if (reason === "CONFIG_INVALID") return log.error(`${name}: ${message} Restart the sidecar to resume it.`);
        if (message !== logged && !signal.aborted) log.error(`${name} waits, and no message is lost: ${message}`);
        logged = message;
        await this.pause(RETRY_MS);
      }
  }

  /** Topics are not declared, so a mistyped one looks like one that waits for its first message. */
  private async noteIfUnused(messages: MessageService, { participant, topic }: Source): Promise<void> {
    const { signal } = this.stopped;
    while (!signal.aborted)
      try {
        const [known] = await messages.topics({ leftMs: RETRY_MS, signal }, participant, topic);
        if (!known?.last) this.options.log.info(noMessageYet({ participant, topic }));
        return;
      } catch (thrown) {
        // The relay reports a participant that is away or has not joined yet, and it needs no right to list topics.
        const { retryable, reason } = NemconError.from(thrown);
        if (!retryable && reason !== "UNKNOWN_PARTICIPANT") return;
        await this.pause(RETRY_MS);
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
