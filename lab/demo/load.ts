/** The load of the demonstration: clients that each run one transaction after the other. */

import type { Client } from "../../node/client/index.ts";
import { answerTo, askAgain, type Answered, type Judge, type Workload } from "../index.ts";

export interface Clients {
  /** Connected to all coordinators. */
  readonly everyone: Client;
  /** Connected to the coordinator that is killed. */
  readonly mostly: Client;
  /** Connected to the other coordinators. */
  readonly elsewhere: Client;
}

export const TRANSACTION_MS = 20_000;
/** One client in so many uses another coordinator than the one that is killed. */
const ELSEWHERE_EVERY = 8;
const REFUSED_PAUSE_MS = 250;

export class Load {
  readonly answers: Answered[] = [];
  readonly types = new Map<string, number>();
  underway = 0;
  /** Transactions whose first answer was unknown, so that the client asked for the outcome by the id. */
  asked = 0;
  elapsedMs = 0;
  private readonly clients: Clients;
  private readonly workload: Workload;
  private readonly judge: Judge;
  private readonly concurrency: number;
  private over = false;
  private startedMs = 0;
  private workers: Promise<void>[] = [];

  constructor(
    clients: Clients,
    { workload, judge }: { readonly workload: Workload; readonly judge: Judge },
    concurrency: number,
  ) {
    this.clients = clients;
    this.workload = workload;
    this.judge = judge;
    this.concurrency = concurrency;
  }

  start(): void {
    this.startedMs = performance.now();
    this.workers = Array.from({ length: this.concurrency }, (_, worker) =>
      this.work(worker % ELSEWHERE_EVERY === ELSEWHERE_EVERY - 1 ? this.clients.elsewhere : this.clients.mostly),
    );
  }

  /** Clients finish their transactions and begin no new ones. */
  beginNoMore(): void {
    this.over = true;
  }

  async stop(): Promise<void> {
    this.over = true;
    await Promise.all(this.workers);
    this.elapsedMs = performance.now() - this.startedMs;
    const learned = await askAgain(this.answers, this.clients.everyone);
    for (const answered of learned) this.judge.hear(answered);
    this.asked = learned.length;
  }

  private async work(client: Client): Promise<void> {
    while (!this.over) {
      const job = this.workload.next();
      this.types.set(job.type, (this.types.get(job.type) ?? 0) + 1);
      this.underway += 1;
      const answered = await answerTo(job, client, TRANSACTION_MS);
      this.underway -= 1;
      this.judge.hear(answered);
      this.answers.push(answered);
      // A well-behaved client waits after a refusal.
      if (answered.outcome.kind === "refused") await pause(REFUSED_PAUSE_MS);
    }
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
