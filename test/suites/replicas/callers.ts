/** What the callers of faults.test.ts share: the load balancer's address, a history, and the signal to stop. */

import { setTimeout as sleep } from "node:timers/promises";
import { onTestFinished } from "vitest";
import type { Client, ConnectOptions } from "../../../node/client/index.ts";
import { randomFor } from "../../../lab/random.ts";
import type { Access } from "../../support/replicas/access.ts";
import { History } from "./history.ts";

export const PATIENT: ConnectOptions = { defaultTimeoutMs: 10_000, retryBudget: { ratio: 1, reserve: 10_000 } };

const LONGEST_PAUSE_MS = 2_000;

export class Callers {
  readonly history = new History();
  readonly random: ReturnType<typeof randomFor>;
  private readonly address: string;
  private readonly access: Access;
  private readonly loops: Promise<void>[] = [];
  private isStopped = false;

  constructor(address: string, access: Access, seed: number) {
    this.access = access;
    this.address = address;
    this.random = randomFor(seed);
    onTestFinished(() => void (this.isStopped = true));
  }

  /** Each client has a connection of its own, and so a coordinator of its own. */
  connect(options = PATIENT, addresses = [this.address]): Client {
    const client = this.access.connect(addresses, options);
    onTestFinished(() => client.close());
    return client;
  }

  /** Each request has a connection of its own, and so goes to another coordinator. @throws the reason of a refusal */
  async fetch<Answer>(path: string, timeoutMs: number, body?: object): Promise<Answer> {
    const response = await this.access.request(this.address, `/v1/${path}`, timeoutMs, body);
    const answer = JSON.parse(response.text) as Answer & { reason?: string };
    if (!response.isOk) throw new Error(answer.reason);
    return answer;
  }

  /** Runs `step` again and again until `stop`, which throws what a step has thrown. */
  repeat(step: (number: number) => Promise<unknown>): void {
    const loop = async (): Promise<void> => {
      for (let number = 0; !this.isStopped; number += 1) await step(number);
    };
    this.loops.push(loop());
    this.loops.at(-1)!.catch(() => undefined);
  }

  /**
   * As `repeat`, with pauses that grow on a busy machine, so that the transactions keep their share of it. They follow the
   * quickest of the last steps, since one step that waits for a fault says nothing about the machine.
   */
  repeatAside(pauseMs: number, step: (number: number) => Promise<unknown>): void {
    const tookMs = [0, 0, 0, 0];
    this.repeat(async (number) => {
      const beganMs = performance.now();
      await step(number);
      tookMs[number % tookMs.length] = performance.now() - beganMs;
      await sleep(pauseMs * (0.5 + this.random.next()) + Math.min(4 * Math.min(...tookMs), LONGEST_PAUSE_MS));
    });
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all(this.loops);
  }
}
