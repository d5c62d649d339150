/** The page of `nemcon dev` in a real browser: its buttons act on the servers, and it shows what the servers say. */

import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ClusterView } from "../../../runtime/api/http/index.ts";
import { openBrowser, whyNoBrowser } from "../../support/chromium.ts";
import { expectFit } from "../../support/console.ts";
import { dev, isAlive, main, type Dev, type Ready } from "../../support/processes/dev.ts";
import { eventually } from "../../support/processes/processes.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-dev-page-"));
const axe = readFileSync(new URL(import.meta.resolve("axe-core/axe.min.js")), "utf8");
const troubles: string[] = [];
let cluster: Dev;
let ready: Ready;
let url = "";
let browser: Browser | null = null;
let page: Page;

beforeAll(async () => {
  cluster = dev(["--port", "0", "--directory", join(directory, "data")], main, {
    NODE_OPTIONS: `--import=${import.meta.resolve("./skip-clock.ts")}`,
  });
  ready = await cluster.line();
  url = ready.page ?? "";
  if (whyNoBrowser !== null) return;
  browser = await openBrowser();
  page = await browser.newPage();
  page.on("console", (message) => void troubles.push(message.text()));
  page.on("pageerror", (error) => void troubles.push(error.message));
  await page.goto(url);
  await page.getByRole("button", { name: "coordinator-1" }).waitFor();
});
afterAll(async () => {
  await browser?.close();
  cluster.child.kill("SIGTERM");
  await cluster.ended;
  rmSync(directory, { recursive: true, force: true });
});

const press = (name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();
const server = (name: string) => page.locator(`[data-server="${name}"]`);
const card = (protocol: string) => page.locator(`section[data-protocol="${protocol}"]`);

const post = (to: string, body: object, headers: Readonly<Record<string, string>> = {}): Promise<Response> =>
  fetch(to, {
    method: "POST",
    headers: { "Content-Type": "application/json", ...headers },
    body: JSON.stringify(body),
  });

async function view(): Promise<ClusterView> {
  const events = (await fetch(`${url}/state`)).body!.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  while (!/^data: .*\n/m.test(text)) text += (await events.read()).value;
  await events.cancel();
  return JSON.parse(/^data: (.*)$/m.exec(text)?.[1] ?? "") as ClusterView;
}

async function nemcon(...args: readonly string[]): Promise<Readonly<Record<string, unknown>>> {
  // The exit code of an aborted transaction is not 0.
  const { stdout } = await promisify(execFile)(process.execPath, [main, ...args, "--json"]).catch(
    (error: { readonly stdout: string }) => error,
  );
  return JSON.parse(stdout) as Readonly<Record<string, unknown>>;
}

async function stateOf(protocol: string, coordinator: string): Promise<unknown> {
  const id = (await card(protocol).locator("code").textContent()) ?? "";
  return (await nemcon("tx", "show", id, "--coordinator", coordinator))["state"];
}

/** The page has no serious fault that a tool can find, in light and dark colours. */
async function checkAccess(url: string): Promise<void> {
  const context = await browser!.newContext({ bypassCSP: true, colorScheme: "dark" });
  const tab = await context.newPage();
  await tab.goto(url);
  await tab.locator("h1").waitFor();
  await tab.evaluate(axe);
  for (const colorScheme of ["dark", "light"] as const) {
    await tab.emulateMedia({ colorScheme });
    expect(await tab.evaluate("axe.run().then(({ violations }) => violations)")).toEqual([]);
  }
  await context.close();
}

test("each button does what it says", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  const pid = ready.pids["bank-c"] ?? 0;
  await server("bank-c").click();
  await press("Pause");
  await server("bank-c").getByText("paused").waitFor();
  expect(readFileSync(`/proc/${pid}/stat`, "utf8")).toContain(") T ");
  // The focus has stayed in its place, and a second Enter kills nothing.
  expect(await page.locator(":focus").textContent()).toBe("Go on");
  await page.keyboard.press("Enter");
  await server("bank-c").getByText("running").waitFor();
  expect(readFileSync(`/proc/${pid}/stat`, "utf8")).not.toContain(") T ");

  await press("Cut off");
  await server("bank-c").getByText("cut off").waitFor();
  const linked = async (): Promise<boolean> =>
    (await (await fetch(`${ready.gateway}/metrics`)).text()).includes(
      'nemcon_peer_up{peer="bank-c",role="participant"} 1',
    );
  await eventually(
    () => "the coordinator notices that bank-c is cut off",
    async () => !(await linked()),
  );
  await press("Connect");
  await eventually(() => "bank-c links again", linked);

  await press("Kill");
  await server("bank-c").getByText("killed").waitFor();
  expect(isAlive(pid)).toBe(false);
  await press("Start");
  await server("bank-c").getByText("running").waitFor();
  expect(await server("bank-c").textContent()).toBe("bank-crunning");
  expect(await page.locator(":focus").textContent()).toBe("Pause");
});

test("a transaction commits under three protocols, and `nemcon tx show` agrees", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  await page.getByLabel("slow motion").uncheck();
  await press("Run it");
  for (const protocol of ["2pc", "3pc", "paxos-commit"]) {
    await card(protocol)
      .getByText(/^committed after/)
      .waitFor();
    expect(await stateOf(protocol, ready.coordinators[0] ?? "")).toBe("committed");
  }
  expect(await page.locator("details svg").first().textContent()).toContain("vote yes");
});

test("a message that is under way while the window narrows does not widen the page", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  // Holds the first dot that flies beyond the width of a phone, just before it arrives.
  await page.evaluate(`{
    const { animate } = Element.prototype;
    Element.prototype.animate = function (frames, timing) {
      const flight = animate.call(this, frames, timing);
      if (new DOMMatrix(frames[1].transform).e < 400) return flight;
      Element.prototype.animate = animate;
      flight.pause();
      flight.currentTime = timing.duration - 1;
      window.heldFlight = flight;
      return flight;
    };
  }`);
  await press("Run it");
  await expect.poll(() => page.evaluate("'heldFlight' in window")).toBe(true);
  await expectFit(page, "dev-message");
  await page.evaluate("heldFlight.finish()");
  await expect.poll(async () => (await view()).protocols.map(({ state }) => state)).toEqual(Array(3).fill("committed"));
});

test("without the coordinator two-phase commit waits, and the others decide", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  await page.getByLabel("slow motion").check();
  await press("Run it, and kill the coordinator after the votes");
  await card("2pc").getByText("Nobody else may decide").waitFor();
  await card("paxos-commit").getByText("committed after").waitFor();
  await card("3pc").getByText("aborted after").waitFor({ timeout: 60_000 });
  expect(await card("2pc").textContent()).toContain("locked: the row");
  expect(await server("bank-a").locator(".mark").allTextContents()).toEqual([
    "2PC waits",
    "3PC aborted",
    "Paxos committed",
  ]);
  expect(await stateOf("paxos-commit", ready.coordinators[1] ?? "")).toBe("committed");
  const id = await card("2pc").locator("code").textContent();
  const [bank] = ready.participants;
  const { transactions } = await nemcon("operator", "in-doubt", "--at", bank?.address ?? "");
  expect(transactions).toContainEqual(
    expect.objectContaining({ node: bank?.name, transaction: id, state: "in-doubt" }) as unknown,
  );

  const dashboard = await browser!.newPage();
  await dashboard.goto(`http://${bank?.address}`);
  await dashboard.getByText("the decision of coordinator-1 (no link); exclusive: the row").first().waitFor();
  await expectFit(dashboard, "dashboard");
  await dashboard.close();
  await expectFit(page, "dev");

  // An hour later the slow motion has ended, and the page still follows.
  cluster.child.kill("SIGUSR2");
  await eventually("the slow motion ends", async () => (await view()).delayMs === 0);
  cluster.child.kill("SIGUSR2");
  await press("Repair everything");
  await card("2pc")
    .getByText(/^aborted after/)
    .waitFor();
  expect(await stateOf("2pc", ready.coordinators[0] ?? "")).toBe("aborted");
  expect((await nemcon("operator", "in-doubt", "--at", bank?.address ?? ""))["transactions"]).toEqual([]);

  await eventually("traces are no longer written", async () => !existsSync(join(ready.directory, "traces-on")));
});

test("a transaction is not kept from running by an earlier one that stays in doubt", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  await page.getByLabel("slow motion").check();
  await press("Run it, and kill the coordinator after the votes");
  await card("2pc").getByText("Nobody else may decide").waitFor();
  await page.getByLabel("slow motion").uncheck();
  await press("Run it");
  await card("2pc")
    .getByText(/^committed after/)
    .waitFor();
  expect(await stateOf("2pc", ready.coordinators[1] ?? "")).toBe("committed");
  await press("Repair everything");
  await server("coordinator-1").getByText("running").waitFor();
});

test("a participant that is killed before its vote shows its rows as free", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  const act = (action: string) => post(`${url}/servers/bank-b`, { action });
  const statesAt = async (index: number) => (await view()).protocols.map(({ branches }) => branches[index]?.state);
  await eventually("a cut keeps the requests to prepare, which are under way, from arriving", async () => {
    await act("heal");
    await post(`${url}/transfers`, { slow: true, stopCoordinator: false });
    await act("cut");
    await eventually("bank-a has voted", async () => !(await statesAt(0)).includes("working"));
    return (await statesAt(1)).every((state) => state === "working");
  });
  const branch = card("2pc").getByRole("listitem").filter({ hasText: "bank-b" });
  await branch.getByText("has done its work locked: the row").waitFor();
  await act("stop");
  await branch.getByText("has lost its work").waitFor();
  expect(await branch.textContent()).not.toContain("locked");
  await press("Repair everything");
  for (const protocol of ["2pc", "3pc", "paxos-commit"]) {
    await card(protocol).getByText("aborted after").waitFor({ timeout: 60_000 });
    expect(await card(protocol).textContent()).toContain("bank-b lost the work in a crash before the vote");
    expect(await card(protocol).textContent()).not.toContain("locked");
  }
  await server("bank-b").getByText("running").waitFor();
  await eventually("the slow motion ends", async () => (await view()).delayMs === 0);
});

/** On a phone, where a run scrolls to the protocols below the servers. */
async function expectRefusalInSight(): Promise<void> {
  const phone = await browser!.newPage({ viewport: { width: 375, height: 600 } });
  await phone.goto(url);
  // A smooth scroll could still be under way when the test looks.
  await phone.evaluate(`{
    const { scrollIntoView } = Element.prototype;
    Element.prototype.scrollIntoView = function (how) { scrollIntoView.call(this, { ...how, behavior: "instant" }); };
  }`);
  await phone.getByRole("button", { name: "Run it", exact: true }).click();
  const refusal = phone.getByRole("status").getByText("No coordinator runs");
  const { y = -1, height = 0 } = (await refusal.boundingBox()) ?? {};
  expect([y >= 0, y + height <= 600]).toEqual([true, true]);
  await phone.close();
}

test("a manual commit without coordinators is told as such, and so is the decision that follows", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  await post(`${url}/servers/coordinator-2`, { action: "stop" });
  await press("Run it, and kill the coordinator after the votes");
  await card("paxos-commit").getByText("no coordinator is there to read them").waitFor();
  // The test before has had bank-b down.
  expect(await card("2pc").getByText("locked: the row").count()).toBe(2);
  await expectRefusalInSight();
  const id = (await card("2pc").locator("code").textContent()) ?? "";
  const commitAt = (index: number) => {
    const { name = "", address = "" } = ready.participants[index] ?? {};
    return nemcon(
      "operator",
      "resolve",
      id,
      "--decision=commit",
      "--at",
      `${name}@${address}`,
      "--reason",
      "a test",
      "--yes",
    );
  };
  const story = card("2pc").locator(".what");
  expect(await commitAt(0)).toMatchObject({ state: "heuristic" });
  await story.getByText("An operator has committed it manually at bank-a. bank-b has voted yes").waitFor();
  await commitAt(1);
  await card("2pc").getByText("committed after").waitFor();
  expect(await story.textContent()).toBe(
    "An operator has committed it manually at bank-a and bank-b. No server has told a decision.",
  );
  await press("Repair everything");
  await story.getByText("After its restart it aborts. That contradicts the operator").waitFor({ timeout: 60_000 });
  await card("paxos-commit").getByText("committed after").waitFor({ timeout: 60_000 });
});

test("the pages have no errors, and assistive technology can use them", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  await checkAccess(url);
  await checkAccess(ready.gateway);
  await checkAccess(`http://${ready.participants[0]?.address}`);
  expect(troubles).toEqual([]);
});

test("a transaction that can't do its work is refused with the reason, and an open one stays in sight", async ({
  skip,
}) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  await server("bank-b").click();
  await press("Kill");
  await server("bank-b").getByText("killed").waitFor();
  await press("Run it");
  await page.getByRole("status").getByText("has to do its work at bank-b first").waitFor();
  await press("Start");
  await server("bank-b").getByText("running").waitFor();

  // At full speed, too, the coordinator is killed before it decides.
  await page.getByLabel("slow motion").uncheck();
  await press("Run it, and kill the coordinator after the votes");
  await card("2pc").getByText("Nobody else may decide").waitFor();
  const id = (await card("2pc").locator("code").textContent()) ?? "";
  await press("Run it");
  await page.getByText(`keep their rows locked: ${id}`).waitFor();
  await press("Repair everything");
  await page.getByText("keep their rows locked").waitFor({ state: "detached" });
  expect(await card("2pc").textContent()).toContain("has committed");
});

test("without a majority of acceptors only Paxos Commit can't run, and its card says why", async ({ skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  for (const name of ["acceptor-1", "acceptor-2"]) {
    await post(`${url}/servers/${name}`, { action: "stop" });
    await server(name).getByText("killed").waitFor();
  }
  await press("Run it");
  await card("paxos-commit").getByText("could not begin").waitFor();
  expect(await card("paxos-commit").textContent()).toContain("1 of 3 acceptors can be reached");
  for (const protocol of ["2pc", "3pc"]) await card(protocol).getByText("committed after").waitFor();
});

test("other pages can't use the page's paths, and wrong requests are told", async () => {
  expect((await post(`${url}/servers/bank-a`, { action: "stop" }, { Origin: "http://evil.example" })).status).toBe(403);
  expect((await post(`${url}/servers/bank-a`, { action: "explode" })).status).toBe(400);
  const unknown = await post(`${url}/servers/bank-z`, { action: "stop" });
  expect(((await unknown.json()) as { detail: string }).detail).toContain("There is no server bank-z");
  const { servers } = await view();
  expect(servers.map(({ name, state: each }) => `${name} ${each}`)).toContain("bank-a running");
});
