/** What an operator is told before ending a transaction manually: by `nemcon operator` and by the console. */

/** Of a transaction that waits, as the service `Operator` lists it. */
interface Waiting {
  readonly protocol: string;
  readonly participants: readonly string[];
  readonly coordinator: string;
  readonly coordinatorConnected: boolean;
  readonly replacedBy: string;
}

export function duration(ms: number): string {
  const seconds = Math.floor(ms / 1_000);
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.floor(seconds / 60);
  return minutes < 60 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}

/** The consequences of an act at a node, as paragraphs. */
export function risksOf(
  act: "commit" | "abort" | "forget",
  { node, role }: { readonly node: string; readonly role: string },
  { protocol, participants, coordinator, coordinatorConnected, replacedBy }: Waiting,
): string[] {
  // A branch that was found in its database after a crash knows only its own participant.
  const mayHaveOthers = role === "participant" && participants.length <= 1;
  const names = mayHaveOthers ? `${node} and any other participants` : participants.join(", ");
  if (act === "forget")
    return [
      `Its record is the only sign that the transaction may not have ended as decided. Delete it only when the data of ${names} is correct.`,
    ];
  if (role === "coordinator")
    return [
      `This breaks the guarantee of ${protocol}: ${node} tells its clients that the transaction is ${act === "commit" ? "committed" : "aborted"}, whatever the other nodes decide, and takes no part in the decision any more. It ends no branch: do that at each participant that is left, at its own address.`,
    ];
  return [
    `This breaks the guarantee of ${protocol}: ${node} ${act === "commit" ? "commits" : "rolls back"} whatever the others do. If the protocol's decision is the opposite, the data of ${names} disagrees afterwards and has to be repaired manually. End the transaction the same way at every participant that is left.`,
    ...(mayHaveOthers
      ? [
          `${node} does not know whether the transaction has other participants. They may have ${act === "commit" ? "rolled back" : "committed"}.`,
        ]
      : []),
    ...(coordinatorConnected && replacedBy === ""
      ? [`${coordinator} is linked, and sends the decision as soon as it knows it. Wait for it.`]
      : []),
  ];
}
