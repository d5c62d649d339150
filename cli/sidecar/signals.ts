/** Passes a signal to the application once the work that it could cut off has ended. */

import type { ApplicationProxy } from "../../sidecar/proxy/index.ts";
import type { Log } from "../../runtime/base/telemetry/logs/index.ts";
import type { Child } from "../../runtime/host/process/index.ts";
import type { LateWork } from "./late-work.ts";
import type { Subscriptions } from "./subscriptions.ts";

export interface SignalRelayOptions {
  readonly proxy: ApplicationProxy | null;
  readonly subscriptions: Subscriptions | null;
  readonly lateWork: LateWork;
  readonly stopMs: number;
  readonly log: Log;
}

export function endsApplication(signal: NodeJS.Signals): boolean {
  return signal === "SIGINT" || signal === "SIGTERM";
}

export class SignalRelay {
  private readonly options: SignalRelayOptions;
  private isEnding = false;
  /** Subscriptions start again only after the last of several overlapping signals. */
  private pauses = 0;

  constructor(options: SignalRelayOptions) {
    this.options = options;
  }

  pass(signal: NodeJS.Signals, child: Child): Promise<void> | void {
    const send = (): void => child.passToApplication(signal);
    if (endsApplication(signal)) return this.end(send);
    // php-fpm and nginx stop at SIGQUIT, while a JVM prints its threads and goes on.
    if (signal === "SIGQUIT") return this.pause(send);
    // php-fpm ends its workers at a reload. SIGUSR1 only reopens logs.
    return this.options.lateWork.isUsed && signal !== "SIGUSR1" ? this.pause(send) : send();
  }

  /** Takes no more requests or messages, and waits for those in flight. */
  async end(send: () => void = () => undefined): Promise<void> {
    const { proxy, subscriptions, stopMs } = this.options;
    this.isEnding = true;
    await Promise.all([subscriptions?.stop(stopMs), proxy?.drain(stopMs)]);
    await this.afterLateWork(send);
  }

  /** Waits for the requests and messages in flight, and serves on if the application outlives the signal. */
  private async pause(send: () => void): Promise<void> {
    const { proxy, subscriptions, stopMs } = this.options;
    this.pauses += 1;
    await Promise.all([subscriptions?.stop(stopMs), proxy?.answerEarlierRequests(stopMs)]);
    await this.afterLateWork(send);
    await subscriptions?.ended();
    this.pauses -= 1;
    if (this.pauses === 0 && !this.isEnding) subscriptions?.start();
  }

  private async afterLateWork(send: () => void): Promise<void> {
    const { lateWork, stopMs, log } = this.options;
    const open = await lateWork.signalWhenDone(send, stopMs);
    if (open > 0)
      log.warn(`The work after ${open} responses has not ended within times.stopMs (${stopMs}), and may be lost.`);
  }
}
