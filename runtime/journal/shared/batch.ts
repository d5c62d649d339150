/** Collects the requests of one turn of the event loop, so that one statement can answer them all. */

export class TurnBatch<Request, Answer> {
  private readonly ask: (requests: readonly Request[]) => Promise<Answer>;
  private next: { readonly requests: Request[]; readonly answer: Promise<Answer> } | null = null;

  constructor(ask: (requests: readonly Request[]) => Promise<Answer>) {
    this.ask = ask;
  }

  /** @returns the answer to all requests of this turn, which is asked for after this call */
  add(request: Request): Promise<Answer> {
    if (this.next === null) {
      const requests: Request[] = [];
      const answer = new Promise((resolve) => setImmediate(resolve)).then(() => {
        this.next = null;
        return this.ask(requests);
      });
      this.next = { requests, answer };
    }
    this.next.requests.push(request);
    return this.next.answer;
  }
}
