/** `nemcon dev`: runs a whole cluster on this machine. */

import { basename } from "node:path";
import { Option, type Command } from "commander";
import { exit, usage } from "../../runtime/base/errors/index.ts";
import { isUrl, withoutPassword } from "../../runtime/base/values/index.ts";
import { count, port, positive } from "../arguments.ts";
import type { DevLayout } from "../../lab/cluster/index.ts";
import type { DemoFigures } from "../../lab/demo/index.ts";
import { Orders } from "../../lab/demo/orders.ts";
import { ownParticipant, type OwnParticipant } from "../../lab/cluster/own-participants.ts";
import type { Json } from "../../runtime/api/index.ts";
import { withExamples, type Shell } from "../shell.ts";
import { counted } from "../output.ts";

interface DevOptions {
  readonly demo?: true;
  readonly once?: true;
  readonly directory?: string;
  readonly participants: number;
  readonly participant?: readonly OwnParticipant[];
  readonly recursiveTriggers?: "on" | "off";
  readonly foreignKeys?: "on" | "off";
  readonly acceptors: number;
  readonly coordinators: number;
  readonly port: number;
  readonly allowUnsafe?: true;
  readonly workload: string;
  readonly customers: number;
  readonly seconds: number;
  readonly concurrency: number;
  readonly seed: number;
}

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Runs a whole cluster on this machine, for development and for trying nemcon out. Each server is a process of its own.",
    )
    .option("--demo", "run the demonstration and print its verdict, then keep the cluster running")
    .option("--once", "run the demonstration, print its verdict and stop")
    .option(
      "--directory <directory>",
      "where data is kept (default: one directory per project, kept between runs under ~/.local/state/nemcon or $XDG_STATE_HOME; for the demonstration a new temporary one)",
    )
    .option("--participants <number>", "how many participants", count, 3)
    .option(
      "--participant <name=file>",
      "your own participant instead of the banks: a .sql file with a schema, a database file, or an address like postgres://…; repeat it for several",
      ownParticipant,
    )
    .addOption(
      new Option("--recursive-triggers <setting>", "for SQLite files: as for nemcon serve").choices(["on", "off"]),
    )
    .addOption(new Option("--foreign-keys <setting>", "for SQLite files: as for nemcon serve").choices(["on", "off"]))
    .option("--acceptors <number>", "how many acceptors: 1, 3 or 5, or 0 for none", count, 3)
    .option("--coordinators <number>", "how many coordinators", count, 2)
    .option(
      "--port <port>",
      "the base port: the first coordinator listens on this port plus 10; 0: any free ports",
      port,
      7400,
    )
    .option("--allow-unsafe", "allow protocols that can lose atomicity, such as 3pc-plain")
    .option(
      "--workload <name>",
      "the transactions of the demonstration: smallbank, kv, kv-a, kv-b, kv-c, kv-d, kv-f or a .sql file",
      "smallbank",
    )
    .option("--seed <number>", "seed of the demonstration's random transactions", count, 1)
    .addOption(new Option("--customers <number>").argParser(positive).default(10_000).hideHelp())
    .addOption(new Option("--seconds <number>").argParser(positive).default(4).hideHelp())
    .addOption(new Option("--concurrency <number>").argParser(positive).default(64).hideHelp())
    .action(() => dev(command.opts<DevOptions>(), command.getOptionValueSource("participants") === "cli", shell));
  withExamples(command, [
    ["nemcon dev", "two coordinators, three participants and three acceptors, until Ctrl-C"],
    ["nemcon dev --participant orders=orders.sql --participant payments=payments.sql", "with tables of your own"],
    ["nemcon dev --demo", "the same cluster, with the demonstration first"],
    ["nemcon dev --once --json", "the demonstration alone, its verdict as JSON"],
    ["nemcon dev --once --workload shop.sql", "the demonstration with transactions of your own: docs/use/comparing.md"],
    ["nemcon dev --port 0 --directory data", "on any free ports, with data that is kept"],
  ]);
}

const DEMONSTRATING = "The demonstration stops and starts servers itself. Wait for its verdict.";

async function dev(options: DevOptions, isCountGiven: boolean, shell: Shell): Promise<void> {
  const { output, signal } = shell;
  // Loaded here, so that --help and usage errors don't wait for it.
  const { layOut, linked, startCluster } = await import("../../lab/cluster/index.ts");
  const { banksOf, databasesWithoutParticipant, demonstrate, DevPage, makeDatabases, takeProjectDirectory } =
    await import("../../lab/demo/index.ts");
  const { describeLayout, supervisorNotes, teller, verdictText, whatNext } = await import("../dev/tell.ts");
  const { workloadNamed, workloadParticipants } = await import("../../lab/index.ts");

  const { directory = null, coordinators, acceptors, port: first } = options;
  const participants = workloadParticipants(options.workload, isCountGiven ? options.participants : null);
  const { customers, seed, seconds, concurrency, participant: own = [] } = options;
  const isDemo = options.demo === true || options.once === true;
  if (isDemo && own.length > 0)
    throw usage(
      "The demonstration uses its own banks: leave --participant out, or give your own transactions with --workload.",
    );
  const forCoordinators = own.some(({ file }) => isUrl(file))
    ? await (await import("../dev/servers.ts")).examineServers(own, (text) => output.note(text))
    : [];
  // The demonstration counts the money in new banks.
  const where = directory ?? (isDemo ? null : takeProjectDirectory());
  const layout = await layOut({ directory: where, coordinators, participants, own, acceptors, port: first });
  const workload = workloadNamed(options.workload, {
    participants: layout.participants.map(({ name }) => name),
    seed,
    rows: customers,
  });
  output.note(
    `Starting ${counted(coordinators, "coordinator")}, ${counted(layout.participants.length, "participant")} and ${counted(acceptors, "acceptor")} in ${layout.directory} …`,
  );
  if (own.length === 0) workload.prepare(banksOf(layout));
  else
    for (const { name, file } of makeDatabases(own, layout.directory))
      output.note(
        `${name} has its database already, so that ${file} was not run. Change its tables yourself, or delete it.`,
      );
  for (const file of databasesWithoutParticipant(layout))
    output.note(
      `${file} is not served by any participant: add --participant ${basename(file, ".db")}=${file} to use it.`,
    );
  const events = supervisorNotes(output);
  const page = options.once === true ? null : await DevPage.prepare(layout, first);
  const { recursiveTriggers, foreignKeys } = options;
  const pragmas = [
    ...(recursiveTriggers === undefined ? [] : ["--recursive-triggers", recursiveTriggers]),
    ...(foreignKeys === undefined ? [] : ["--foreign-keys", foreignKeys]),
  ];
  const start = async () => {
    const started = await startCluster(layout, options.allowUnsafe === true, events, signal, (name) => [
      ...(page?.argumentsFor(name) ?? []),
      ...(layout.coordinators.some((each) => each.name === name) ? forCoordinators : []),
      ...(layout.participants.some((each) => each.name === name) ? pragmas : []),
    ]);
    await linked(layout, signal);
    return started;
  };
  const starting = start().catch((thrown: unknown) => {
    page?.close();
    if (!signal.aborted) throw thrown;
    return null;
  });
  const supervisor = await output.progress("Starting", starting);
  if (supervisor === null) {
    output.note("Stopped before all servers had started.");
    shell.exitCode = options.once === true ? exit.unknown : exit.done;
    return;
  }
  const stopped = new Promise<"stopped">((resolve) => {
    if (signal.aborted) resolve("stopped");
    else signal.addEventListener("abort", () => resolve("stopped"), { once: true });
  });
  let orders: Orders | null = null;
  try {
    // With --once the cluster stops after the demonstration and takes no orders. stdin is not even opened then: a
    // process in the background of a terminal would be stopped for reading it.
    if (options.once !== true)
      orders = new Orders(process.stdin, supervisor, (text) => output.note(text), isDemo ? DEMONSTRATING : null);
    const usesBanks = own.length === 0 && workload.name === "smallbank";
    await page?.serve(supervisor, { usesBanks, refusal: () => orders?.refusal ?? null });
    if (output.json) output.document(readyDocument(layout, supervisor.pids(), page?.url ?? null));
    output.answer(`${describeLayout(layout, supervisor.pids())}\n\nLogs and data: ${layout.directory}`);
    if (isDemo) {
      const running = demonstrate(
        { layout, supervisor, workload },
        { seconds, concurrency },
        teller(output, workload.name, seconds),
      );
      const figures = await Promise.race([running, stopped]);
      if (figures === "stopped") {
        if (options.once === true) shell.exitCode = exit.unknown;
        return;
      }
      if (output.json) output.document(demoDocument(figures));
      output.answer(verdictText(output, figures));
      shell.exitCode = figures.verdict.valid ? exit.done : exit.failed;
      if (options.once === true) return;
    }
    if (orders !== null) orders.refusal = null;
    output.answer(
      `\n${whatNext(layout, own.length === 0 ? workload.name : "", page?.url ?? null)}\n\nServing until Ctrl-C.`,
    );
    await stopped;
  } finally {
    orders?.close();
    await supervisor.stop();
    // Transactions that were under way have ended over its network.
    page?.close();
  }
}

function readyDocument(
  { directory, coordinators, participants, acceptors }: DevLayout,
  pids: Json,
  page: string | null,
): Json {
  return {
    ready: true,
    directory,
    gateway: `http://${coordinators[0]?.address}`,
    ...(page === null ? {} : { page }),
    coordinators: coordinators.map(({ address }) => address),
    participants: participants.map(({ name, address, database }) => ({
      name,
      address,
      database: withoutPassword(database),
    })),
    acceptors: acceptors.map(({ address }) => address),
    pids,
  };
}

function demoDocument({ killed, left, verdict: { figures: sums, ...verdict }, ...figures }: DemoFigures): Json {
  return {
    demo: {
      ...figures,
      killed: { ...killed },
      left: left.map((each) => ({
        ...each,
        example: each.example && { ...each.example, locks: [...each.example.locks] },
      })),
      verdict: { ...verdict, ...sums },
    },
  };
}
