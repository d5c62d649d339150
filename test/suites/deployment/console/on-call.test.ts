/** Failures of real processes, found in the console from its first screen and ended there, in a real browser. */

import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../../runtime/host/process/index.ts";
import { nemcon } from "../../../cli/nemcon.ts";
import { openBrowser, whyNoBrowser } from "../../../support/chromium.ts";
import { ConsoleApi, expectListed, lookAt } from "../../../support/console.ts";
import { isMissing, startServer, type DatabaseServer } from "../../../support/database-servers.ts";
import { Cluster, eventually, Server } from "../../../support/processes/processes.ts";

const MARKUP = '<img src=x onerror="document.title=1">';

describe.skipIf(whyNoBrowser !== null || isMissing("postgres"))("on call", () => {
  let cluster: Cluster;
  let postgres: DatabaseServer;
  let orders: Server;
  let browser: Browser;
  let page: Page;
  /** That of the coordinator which stays. */
  let api: ConsoleApi;
  const troubles: string[] = [];

  beforeAll(async () => {
    [cluster, postgres, browser] = await Promise.all([
      Cluster.open({ banks: 1, standbys: 1, trace: true }),
      startServer("postgres"),
      openBrowser(),
    ]);
    await postgres.create(
      "orders",
      "CREATE TABLE stock (id INT PRIMARY KEY, items INT)",
      "INSERT INTO stock VALUES (1, 100)",
    );
    const coordinators = [cluster.coordinator, ...cluster.standbys].map(({ address }) => address);
    const file = (name: string) => join(cluster.directory, name);
    orders = new Server("orders", `127.0.0.1:${(await freePorts(1))[0]}`, [
      "participant",
      "--node=orders",
      `--database=${postgres.urlOf("orders")}`,
      `--directory=${file("orders")}`,
      `--trace=${file("orders.trace")}`,
      `--coordinators=${coordinators.join()}`,
    ]);
    await Promise.all([cluster.start(), orders.start()]);
    api = new ConsoleApi(coordinators[1] ?? "");
    page = await (await browser.newContext()).newPage();
    page.on("pageerror", (error) => troubles.push(error.message));
    page.on(
      "request",
      (request) => /^(data:|http:\/\/127\.0\.0\.1:)/.test(request.url()) || troubles.push(request.url()),
    );
    await eventually("all four answer", async () => (await api.overview()).nodes.length === 4);
  });
  afterAll(async () => {
    await Promise.all([browser.close(), orders.kill()]);
    await Promise.all([cluster.close(), postgres.close()]);
  });
  afterEach(async () => {
    expect(troubles).toEqual([]);
    expect(await page.locator("img[src=x]").count()).toBe(0);
  });

  const heading = (name: string | RegExp) => page.getByRole("heading", { name }).waitFor();
  const click = (role: "link" | "button", name: string | RegExp) => page.getByRole(role, { name }).first().click();
  const row = (text: string) => page.getByRole("row").filter({ hasText: text });
  const items = async () => Number((await postgres.sql("orders", "SELECT items FROM stock"))[0]?.[0]);
  const order = [
    { participant: "bank-a", operations: [{ sql: "UPDATE checking SET balance = balance - 1 WHERE customer = 42" }] },
    { participant: "orders", operations: [{ sql: "UPDATE stock SET items = items - 1 WHERE id = 1" }] },
  ];

  /** By keyboard, from the focused button on. */
  async function act(button: string, risk: string, reason: string): Promise<void> {
    await page.getByRole("button", { name: button }).press("Enter");
    await page.getByRole("dialog").getByText(risk).waitFor();
    await page.keyboard.type(reason);
    await page.keyboard.press("Enter");
    await page.getByRole("dialog").waitFor({ state: "detached" });
  }

  async function isFine(): Promise<void> {
    await page.goto(api.url);
    await heading("Nothing is wrong");
  }

  test("a healthy cluster has no problem, and a page without answers no longer says so", async () => {
    await isFine();
    for (let left = 20; left > 0; left -= 1)
      expect((await cluster.client.submit({ branches: order })).kind).toBe("committed");
    await expect.poll(async () => (await api.overview()).decisions.p99Ms).toBeGreaterThan(0);
    await page.context().setOffline(true);
    await heading("The cluster's state is not known");
    await page.getByRole("alert").getByText("What follows is from").waitFor();
    await page.getByRole("link", { name: "Open the console of c", exact: true }).waitFor();
    await page.context().setOffline(false);
    await heading("Nothing is wrong");
    await lookAt(page, "healthy");
  });

  async function leaveInDoubt(key: string): Promise<void> {
    const { coordinator } = cluster;
    await coordinator.kill();
    // It dies with its decision to commit in its journal.
    await coordinator.start(["--fault-kill-after-write", "1"]);
    await eventually(
      "both answer",
      async () => (await cluster.caller.reaches("orders")) && cluster.caller.reaches("bank-a"),
    );
    const submit = { method: "POST", headers: { "Content-Type": "application/json", "Idempotency-Key": key } };
    await fetch(`http://${coordinator.address}/v1/transactions`, {
      ...submit,
      body: JSON.stringify({ branches: order }),
    }).catch(() => null);
    await coordinator.ended;
  }

  test("a dead coordinator's branches are found and ended, and so is the heuristic outcome that follows", async () => {
    const { coordinator } = cluster;
    await leaveInDoubt("order-4711");
    const waiter = postgres.sql("orders", "UPDATE stock SET items = items + 1000 WHERE id = 1");

    await page.goto(api.url);
    await heading("1 transaction is in doubt at bank-a and orders");
    await heading("The coordinator c does not answer");
    const listed = JSON.parse((await nemcon(["operator", "in-doubt", "--at", orders.address, "--json"])).stdout) as {
      transactions: { node: string; transaction: string; state: string }[];
      unanswered: { node: string }[];
    };
    const { inDoubt, unanswered } = await api.overview();
    const brief = (all: typeof listed.transactions) =>
      all.map(({ node, transaction, state }) => `${node} ${transaction} ${state}`).toSorted();
    expect(brief(inDoubt)).toEqual(brief(listed.transactions));
    expect(unanswered).toMatchObject(listed.unanswered.map(({ node }) => ({ node })));
    const id = inDoubt[0]?.transaction ?? "";
    expect(await postgres.prepared()).toEqual([expect.stringContaining(id)]);
    await lookAt(page, "console");

    await click("link", "Open the transaction");
    await heading(id);
    await page.getByText("Start c: it ends the transaction").waitFor();
    await page.getByText("order-4711", { exact: true }).waitFor();
    await row("RowExclusiveLock on stock")
      .getByText(/session \d+ \(postgres\)/)
      .waitFor();
    await page.getByRole("img", { name: id }).waitFor();
    expect(await page.locator("main").innerText()).not.toMatch(/row 42|UPDATE/);
    await lookAt(page, "transaction");

    await click("button", "Roll back at orders");
    await lookAt(page, "act");
    await page.keyboard.press("Escape");
    expect(await postgres.prepared()).toHaveLength(1);
    await act("Roll back at orders", "This breaks the guarantee of 2pc", `the disk is lost ${MARKUP}`);
    await page.getByRole("status").getByText("was ended as abort at orders").waitFor();
    await waiter;
    expect([await postgres.prepared(), await items()]).toEqual([[], 1_080]);
    expect(orders.stderr).toContain(`An operator asked orders for force-abort of ${id}`);
    await page.getByText("orders was ended manually as abort").waitFor();

    await coordinator.start();
    await expect
      .poll(async () => (await api.overview()).inDoubt.map(({ node, state }) => `${node} ${state}`))
      .toEqual(["orders heuristic", "c heuristic"]);
    await page.goto(api.url);
    await heading("1 transaction has a heuristic outcome");
    await click("link", "Open the transaction");
    await page.getByText(MARKUP).first().waitFor();
    await act("Forget at c …", "Its record is the only sign", "the item is booked");
    expect(coordinator.stderr).toContain(`An operator asked c for acknowledge of ${id}`);
    await isFine();
  });

  test("one action ends a transaction at all its participants", async () => {
    const before = await items();
    await leaveInDoubt("order-4712");
    await expect.poll(async () => (await api.overview()).inDoubt).toHaveLength(2);
    const id = (await api.overview()).inDoubt[0]?.transaction ?? "";
    await page.goto(`${api.url}/#/transactions/${id}`);
    await click("button", "Commit at all participants");
    await lookAt(page, "resolve-all");
    await page.keyboard.press("Escape");
    await act("Commit at all participants", "the client may have been told the opposite", "its client was told");
    await page.getByRole("status").getByText("was committed at bank-a and orders").waitFor();
    await expect.poll(items).toBe(before - 1);
    expect(cluster.participants[0]?.stderr).toContain(`An operator asked bank-a for force-commit of ${id}`);
    const stale = await api.post(`/transactions/${id}/resolve-all`, { decision: "abort", reason: "an old page" });
    expect(stale.reason).toBe("NOT_IN_DOUBT");
    await cluster.coordinator.start();
    await isFine();
  });

  test("a transaction is found by its key and in the list, and an open one is aborted", async () => {
    const done = await cluster.client.submit({ key: MARKUP, branches: order });
    await page.goto(api.url);
    await page.getByRole("searchbox").fill(MARKUP);
    await page.keyboard.press("Enter");
    await heading(done.transaction ?? "");
    await row("orders").getByText("yes").waitFor();

    const open = await cluster.client.begin();
    await open.on("orders").sql("UPDATE stock SET items = 0");
    await click("link", "Transactions");
    await row(done.transaction ?? "")
      .getByText(MARKUP)
      .waitFor();
    await lookAt(page, "list");
    await page.getByLabel("state").selectOption("active");
    await click("button", "Show");
    await row(done.transaction ?? "").waitFor({ state: "detached" });
    await click("link", open.id);
    await act("Abort", "That breaks no guarantee", "its client hangs");
    expect(await open.commit()).toMatchObject({
      kind: "aborted",
      reason: "CANCELLED",
      detail: "an operator aborted it",
    });
  });

  test("a stuck consumer and its parked messages are found, retried and dropped", async () => {
    const topic = `mail ${MARKUP}`;
    const send = (key: string) =>
      cluster.client.transact((tx) => tx.on("bank-a").send(topic, { card: "secret" }, { key }));
    const [stop, handled] = [new AbortController(), [] as string[]];
    let isMended = false;
    const work = (signal: AbortSignal) =>
      cluster.client.consume(
        topic,
        { at: "bank-a", as: "mailer", attempts: 1, signal, onFailure: () => undefined, onNotice: () => undefined },
        async (messages) => {
          if (!isMended) throw new Error(`no mailbox ${MARKUP}\n  at the post office`);
          handled.push(...messages.map(({ key }) => key));
        },
      );
    await send("one");
    await send("two");
    const failing = work(stop.signal);
    await expect.poll(async () => (await api.overview()).consumers[0]?.parked).toBe(2);
    stop.abort();
    await failing;
    await send("three");

    await page.goto(api.url);
    await heading(`2 messages of ${topic} at bank-a are parked for mailer`);
    await heading(`The consumer mailer of ${topic} at bank-a is stuck, 1 message behind`);
    await page.getByText("nemcon operator forget-consumer").waitFor();
    await click("link", "Open the parked messages");
    await row(`no mailbox ${MARKUP}`).first().waitFor();
    expect(await page.locator("main").innerText()).not.toContain("secret");
    expect(await row("no mailbox").first().innerText()).toContain("\n  at the post office");
    expect(await row("its retry has failed").count()).toBe(0);
    await act("Retry 1", "A worker gets the message once more", "the mailbox may be back");
    await row("waits for a worker").waitFor();
    const pause = new AbortController();
    const failingAgain = work(pause.signal);
    await row("its retry has failed").getByRole("button", { name: "Retry 1" }).waitFor();
    await row("Retry 3").waitFor();
    pause.abort();
    await failingAgain;
    await lookAt(page, "consumer");
    await act("Retry 3", "Later messages with the same key wait for it", "the mailbox is back");
    await act("Retry 1", "A worker gets the message once more", "the mailbox is back");
    await act("Drop 2", "can't be undone", "sent by post");
    expect(cluster.standbys[0]?.stderr).toMatch(
      /"reason":"sent by post".*An operator asked bank-a to drop the parked message 2/,
    );

    isMended = true;
    const end = new AbortController();
    const working = work(end.signal);
    onTestFinished(() => (end.abort(), working));
    await expect.poll(() => handled.toSorted()).toEqual(["one", "three"]);
    await cluster.client.lock("leader", { at: "orders" }, async () => {
      await click("link", "Messages and locks");
      await row("leader").waitFor();
      await lookAt(page, "messages");
    });
    await isFine();
  });

  test("a page of parked messages that becomes empty leads to the one before, and an unknown consumer is named", async () => {
    const [topic, count, stop] = ["letters", 101, new AbortController()];
    await cluster.client.transact(async (tx) => {
      for (let number = 0; number < count; number += 1) await tx.on("bank-a").send(topic, number, { key: "one" });
    });
    const quiet = { onFailure: () => undefined, onNotice: () => undefined };
    const options = { at: "bank-a", as: "clerk", attempts: 1, signal: stop.signal, ...quiet };
    const failing = cluster.client.consume(topic, options, () => Promise.reject(new Error("no address")));
    const parked = async () => (await api.overview()).consumers.find((each) => each.topic === topic)?.parked;
    await expect.poll(parked).toBe(count);
    stop.abort();
    await failing;

    await page.goto(`${api.url}/#/consumer?at=bank-a&topic=${topic}&consumer=clerk`);
    await row("Drop 50").getByText("waits for message 1").waitFor();
    await click("link", "Later ones");
    await row("Drop 51").waitFor();
    await click("link", "Later ones");
    await act("Drop 101", "can't be undone", "sent by post");
    await row("Drop 51").waitFor();
    expect(await page.getByRole("status").innerText()).toContain("Dropped the parked message 101");
    await click("link", "Earlier ones");
    await row("Drop 50").waitFor();

    const forget = { forget: { topic, consumer: "clerk" } };
    const forgotten = await cluster.client.submit({ branches: [{ participant: "bank-a", operations: [forget] }] });
    expect(forgotten.kind).toBe("committed");
    for (const query of [`topic=${topic}&consumer=clerk`, "topic=none&consumer=clerk"]) {
      await page.goto(`${api.url}/#/consumer?at=bank-a&${query}`);
      await page.getByRole("alert").getByText("no such consumer").waitFor();
      expect(await page.locator("main").innerText()).not.toMatch(/Nothing is parked|Drop/);
    }
    await isFine();
  });

  test("a PostgreSQL that hangs is shown as down", async () => {
    const listed = await postgres.sql(
      "orders",
      "SELECT pid FROM pg_stat_activity WHERE datname = 'orders' AND pid <> pg_backend_pid()",
    );
    const signal = (name: NodeJS.Signals) => listed.flat().forEach((pid) => process.kill(Number(pid), name));
    signal("SIGSTOP");
    await page
      .getByText("It has not answered a health check.")
      .waitFor()
      .finally(() => signal("SIGCONT"));
    await isFine();
    expect(await api.titles()).toEqual([]);
  });

  test("PostgreSQL is shown as down until it is back", async () => {
    await postgres.kill();
    await page.goto(api.url);
    await heading("The PostgreSQL of orders is down");
    await row("PostgreSQL").getByText("down").waitFor();
    expect((await api.overview()).nodes.at(-1)?.database).toMatchObject({ up: false });
    await postgres.start();
    await heading("Nothing is wrong");
  });

  test("a participant that dies before its vote arrives is named until it has rolled back", async () => {
    await orders.kill();
    await orders.start(["--fault-kill-after-write", "1"]);
    await eventually("it answers", () => cluster.caller.reaches("orders"));
    // Without the library, which would try again.
    const headers = { "Content-Type": "application/json" };
    const request = { method: "POST", headers, body: JSON.stringify({ branches: order, timeoutMs: 2_000 }) };
    const answer = await fetch(`http://${cluster.coordinator.address}/v1/transactions`, request);
    const { outcome, transaction } = (await answer.json()) as { outcome: string; transaction: string };
    expect([outcome, await postgres.prepared()]).toEqual(["aborted", [expect.anything()]]);
    await page.goto(`${api.url}/#/transactions/${transaction}`);
    await page.getByText("Bring back orders").waitFor();
    await expectListed(cluster.coordinator.address, transaction, "aborting");
    await orders.start();
    await page.getByText("Nothing is left to do").waitFor();
    await isFine();
  });

  test("a paused node is shown as not answering", async () => {
    orders.signal("SIGSTOP");
    onTestFinished(() => orders.signal("SIGCONT"));
    await heading("The participant orders does not answer");
    expect((await api.overview()).nodes.at(-1)).toMatchObject({ node: "orders", answered: false, database: null });
  });
});
