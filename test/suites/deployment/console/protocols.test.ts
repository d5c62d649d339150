/** The console beside acceptors, and at replicas with a shared journal. */

import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../../node/client/index.ts";
import { openBrowser, whyNoBrowser } from "../../../support/chromium.ts";
import { ConsoleApi, lookAt } from "../../../support/console.ts";
import { isMissing, startServer } from "../../../support/database-servers.ts";
import { Cluster } from "../../../support/processes/processes.ts";
import { replicas } from "../../../support/replicas/replicas.ts";

test("under Paxos Commit it names the acceptors that a transaction waits for", async () => {
  const cluster = await Cluster.open({ acceptors: 3 });
  onTestFinished(() => cluster.close());
  await cluster.start();
  await cluster.meshed();
  const api = new ConsoleApi(cluster.coordinator.address);
  await expect.poll(api.titles).toEqual([]);
  expect((await api.overview()).nodes.map(({ node }) => node)).toEqual(cluster.servers.map(({ name }) => name));

  const open = await cluster.client.begin();
  for (const { name } of cluster.banks) await open.on(name).sql("UPDATE checking SET balance = 1 WHERE customer = 1");
  const lost = cluster.acceptors.slice(1);
  await Promise.all(lost.map((each) => each.kill()));
  const outcome = open.commit();
  await expect
    .poll(async () => (await api.transaction(open.id)).branches.map(({ state }) => state))
    .toEqual(["in-doubt", "in-doubt"]);
  await expect
    .poll(api.titles)
    .toEqual(expect.arrayContaining(lost.map(({ name }) => `The acceptor ${name} does not answer`)));
  expect((await api.transaction(open.id)).next[0]?.text).toContain("Bring back acceptor-2 and acceptor-3");
  await cluster.start();
  await outcome;
  await expect.poll(api.titles).toEqual([]);
});

test.skipIf(isMissing("postgres"))(
  "at replicas it aborts another one's transaction, and shows a name that was adopted",
  async () => {
    const [server, group] = [await startServer("postgres"), replicas()];
    onTestFinished(() => server.close());
    await server.create("shop", "CREATE TABLE entry (id int)");
    const url = server.urlOf("shop");
    const [one, other] = [
      await group.add("a", "coordinator", "--journal", url),
      await group.add("b", "coordinator", "--journal", url),
    ];
    await group.add(
      "shop",
      "participant",
      "--node=shop",
      `--database=${url}`,
      "--journal=database",
      `--coordinators=${one.address}`,
    );
    await Promise.all(group.all.map((each) => each.start()));
    const api = new ConsoleApi(one.address);
    const seen = async () => {
      const { nodes, problems } = await api.overview().catch(() => ({ nodes: [], problems: null }));
      return { nodes: nodes.map(({ node }) => node), problems };
    };
    const healthy = { nodes: ["coordinator-1", "coordinator-2", "shop"], problems: [] };
    await expect.poll(seen).toEqual(healthy);

    const client = connect(other.address);
    onTestFinished(() => client.close());
    await group.until("it is linked", () =>
      client.query("shop", "SELECT 1").then(
        () => true,
        () => false,
      ),
    );
    const open = await client.begin();
    await open.on("shop").sql("INSERT INTO entry VALUES (1)");
    const [{ act, node } = { act: "", node: "" }] = (await api.transaction(open.id)).acts;
    expect(await api.post(`/transactions/${open.id}/${act}`, { node, reason: "it hangs" })).toMatchObject({
      status: 200,
    });
    expect(await open.commit()).toMatchObject({ kind: "aborted", reason: "CANCELLED" });

    await other.lose();
    await group.until("its name is adopted", async () => (await one.metric("nemcon_journals_held")) === 2);
    const lastProcess = expect.objectContaining({ title: `Only the process at ${one.address} is left` });
    await expect.poll(seen).toEqual({ ...healthy, problems: [lastProcess] });
    expect(await api.transaction(open.id)).toMatchObject({ state: "aborted" });
  },
);

test.skipIf(whyNoBrowser !== null || isMissing("postgres"))(
  "a replica without its journal says that nothing commits",
  async () => {
    const [server, browser] = await Promise.all([startServer("postgres"), openBrowser()]);
    onTestFinished(() => server.close());
    onTestFinished(() => browser.close());
    await server.create("journal", "SELECT 1");
    const replica = await replicas().add("a", "coordinator", "--journal", server.urlOf("journal"));
    await replica.start();
    const page = await browser.newPage();
    const heading = page.getByRole("heading", { name: "Nothing commits at this process" });
    await server.kill();
    await page.goto(new ConsoleApi(replica.address).url);
    await heading.waitFor();
    expect(await page.getByRole("alert").textContent()).toContain("journal");
    await lookAt(page, "without-journal");
    await server.start();
    await heading.waitFor({ state: "detached" });
  },
);
