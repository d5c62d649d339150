/** The buttons of the page of `nemcon dev`: what each of them does to the servers and to the network between them. */

import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { BreakableCluster } from "../../../lab/cluster/breakable-cluster.ts";
import { Supervisor } from "../../../lab/cluster/supervisor.ts";
import { LinkProxies } from "../../../lab/cluster/index.ts";
import { freshDirectory } from "../../cli/nemcon.ts";

test("a server is cut off in both directions; repair brings back all that was broken", async () => {
  const directory = freshDirectory();
  const names = ["a", "b", "c"] as const;
  const coordinators = names.map((name) => ({ name, address: "" }));
  const layout = { directory, isNew: true, coordinators, participants: [], acceptors: [] };
  const supervisor = new Supervisor({ died: () => undefined, back: () => undefined });
  onTestFinished(() => supervisor.stop());
  const start = (name: string): Promise<number> => {
    const args = ["coordinator", "--node", name, "--listen", "127.0.0.1:0", "--directory", join(directory, name)];
    return supervisor.start({ name, args, logFile: join(directory, `${name}.log`) });
  };
  await Promise.all(names.map(start));
  const proxies = new LinkProxies();
  const cluster = new BreakableCluster(layout, supervisor, proxies);
  const cuts = (): string[] =>
    names.flatMap((from) => names.filter((to) => proxies.condition(from, to).isCut === true).map((to) => from + to));
  const usable = (): boolean[] => names.map((name) => cluster.isUsable(name));

  await cluster.act("a", "stop");
  await cluster.act("b", "pause");
  await cluster.act("c", "cut");
  expect(cuts()).toEqual(["ac", "bc", "ca", "cb"]);
  expect(usable()).toEqual([false, false, false]);
  await cluster.repair();
  expect(cuts()).toEqual([]);
  expect(usable()).toEqual([true, true, true]);
});
