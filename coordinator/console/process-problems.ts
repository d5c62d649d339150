/** The problems of processes, beside those of their nodes. */

import { duration } from "../../runtime/base/text/index.ts";
import type { ClusterProblem } from "../../runtime/api/http/index.ts";
import type { Described } from "./nodes.ts";
import { listed, sentence, step } from "./words.ts";

type ProcessProblem = Pick<ClusterProblem, "kind" | "title" | "why" | "next">;

const WEEK_MS = 7 * 86_400_000;

export function processProblems(answers: readonly Described[]): ProcessProblem[] {
  // All nodes of a process say the same of it.
  const processes = [...new Map(answers.map((each) => [each.address, each])).values()];
  return [
    ...processes.flatMap(storeAway),
    ...lastProcess(answers),
    ...processes.flatMap((each) => cannotTakeOver(each, answers)),
    ...withoutStandby(processes),
    ...processes.flatMap(certificateEnds),
  ];
}

/** A participant that has never started is known only to the processes that should serve it. */
export function neverServed(answers: readonly Described[], known: readonly string[]): ProcessProblem[] {
  const replicas = answers.flatMap((each) => each.replicas);
  const names = [...Map.groupBy(replicas, ({ name }) => name)]
    .filter(([name, all]) => !known.includes(name) && all.every(({ isActive }) => !isActive))
    .map(([name]) => name);
  return names.map((name) => ({
    kind: "node",
    title: `No process serves ${name}`,
    why: "Transactions that need this participant are refused.",
    next: [step("Look at the logs of the processes for the cause, such as a database that refuses the login.")],
  }));
}

function storeAway({ address, replicas }: Described): ProcessProblem[] {
  const troubled = replicas.filter(({ storeTrouble }) => storeTrouble !== "");
  const trouble = troubled[0]?.storeTrouble;
  if (trouble === undefined) return [];
  return [
    {
      kind: "node",
      title: `The process at ${address} can't use the journal database`,
      why: `${sentence(trouble)} Meanwhile it can't serve ${listed(troubled.map(({ name }) => name))}.`,
      next: [step("Start that database, or repair the connection to it. The nodes then resume automatically.")],
    },
  ];
}

/** Each replica of a coordinator has a name of its own, so a process with several has adopted those of lost processes. */
function lastProcess(answers: readonly Described[]): ProcessProblem[] {
  const coordinators = answers.filter(({ role }) => role === "coordinator");
  const [first, ...others] = coordinators;
  if (first === undefined || others.length === 0 || first.replicas.length === 0) return [];
  if (others.some(({ address }) => address !== first.address)) return [];
  return [
    {
      kind: "node",
      title: `Only the process at ${first.address} is left`,
      why: `It serves ${listed(coordinators.map(({ service }) => service))}, since another process has ended. If it fails too, nothing commits.`,
      next: [step("Start the other process again. Its log and its exit code say why it has ended.")],
    },
  ];
}

function cannotTakeOver({ address, replicas }: Described, answers: readonly Described[]): ProcessProblem[] {
  const hasOutage = (name: string): boolean =>
    answers.some(({ service, database }) => service === name && database !== null && database.outage !== "");
  const hindered = replicas.filter(
    ({ name, obstacle, storeTrouble }) => obstacle !== "" && storeTrouble === "" && !hasOutage(name),
  );
  return Array.from(
    Map.groupBy(hindered, ({ obstacle }) => obstacle),
    ([obstacle, all]) => ({
      kind: "node",
      title: `The process at ${address} would fail to take over ${listed(all.map(({ name }) => name))}`,
      why: `${sentence(obstacle)} Open sessions go on, but a takeover needs new ones.`,
      next: [step("Remove that cause before you stop any process. A password file is read again without a restart.")],
    }),
  );
}

/** Only a process of `nemcon serve` has several replicas. */
function withoutStandby(processes: readonly Described[]): ProcessProblem[] {
  const serving = processes.filter(({ replicas }) => replicas.length > 1);
  const names = processes.flatMap(({ replicas }) => replicas.map(({ name }) => name));
  return serving.flatMap(({ address, replicas }): ProcessProblem[] => {
    const alone = replicas.map(({ name }) => name).filter((name) => names.indexOf(name) === names.lastIndexOf(name));
    if (serving.length < 2 || alone.length === 0) return [];
    return [
      {
        kind: "node",
        title: `Only the process at ${address} can serve ${listed(alone)}`,
        why: "The commands of the processes name different databases.",
        next: [step("Give all processes the same databases.")],
      },
    ];
  });
}

function certificateEnds({ address, certificateEndsAtMs }: Described): ProcessProblem[] {
  const leftMs = certificateEndsAtMs - Date.now();
  if (certificateEndsAtMs === 0 || leftMs >= WEEK_MS) return [];
  return [
    {
      kind: "node",
      title: `The certificate of ${address} ${leftMs > 0 ? `ends in ${duration(leftMs)}` : "has ended"}`,
      why: "After its end, no client or node can make a new connection to that process.",
      next: [step("Replace the files, which needs no restart (docs/operate/security.md).")],
    },
  ];
}
