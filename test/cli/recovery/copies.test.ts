/** What `nemcon operator restore` concludes from the answers of other nodes: whether its list is complete, and how prepared branches ended. */

import {
  Server,
  ServerCredentials,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
} from "@grpc/grpc-js";
import { afterEach, expect, test } from "vitest";
import { convoyMemberText } from "../../../protocols/index.ts";
import { compareCoordinator } from "../../../cli/recovery/coordinator-copy.ts";
import { compareParticipant } from "../../../cli/recovery/participant-copy.ts";
import type { JournalCopy } from "../../../runtime/journal/index.ts";
import { newMeta } from "../../../runtime/journal/meta.ts";
import { services } from "../../../runtime/net/grpc/index.ts";

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.forceShutdown();
});

const idOf = (sequence: number): string => `c.0001.0000000${sequence}`;

/**
 * @param forgotten it may no longer have outcomes up to this id
 * @param status what it says of each transaction
 * @param committed the ids that it lists
 * @returns its address
 */
async function serve(
  role: "coordinator" | "participant",
  forgotten: string,
  status: object = {},
  committed: string[] = [],
): Promise<string> {
  const server = new Server();
  servers.push(server);
  const node = role === "coordinator" ? "c" : "bank-b";
  const answer =
    (response: object) =>
    (_call: ServerUnaryCall<unknown, unknown>, done: sendUnaryData<unknown>): void =>
      done(null, response);
  const { ListInDoubt, ListCommitted } = services.operator;
  server.addService(
    { ListInDoubt, ListCommitted, GetTransaction: services.coordinator.GetTransaction },
    {
      ListInDoubt: answer({ node, role }),
      ListCommitted: (stream: ServerWritableStream<unknown, unknown>) => {
        stream.write({ node, forgotten, transactions: committed.map((transaction) => ({ transaction })) });
        stream.end();
      },
      GetTransaction: answer({ transaction: status }),
    },
  );
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (failed, taken) =>
      failed === null ? resolve(taken) : reject(failed),
    ),
  );
  return `127.0.0.1:${port}`;
}

/** The copy was made when the transactions before the fifth had ended. */
function copyOf(role: "coordinator" | "participant", prepared: JournalCopy["prepared"] = []): JournalCopy {
  const node = role === "coordinator" ? "c" : "bank-a";
  return {
    file: "",
    meta: newMeta({ cluster: "nemcon", node, role }, null),
    damage: "",
    prepared,
    forced: [],
    final: [],
    coordinators: ["c"],
    participants: [],
    acceptors: [],
    lastId: idOf(4),
    has: () => false,
    openFrom: () => idOf(5),
  };
}

const { signal } = new AbortController();

test.each([
  ["", []],
  [idOf(4), []],
  [idOf(5), [`c no longer keeps all outcomes of its transactions up to ${idOf(5)}`]],
])("a participant's copy, where the coordinator has forgotten outcomes up to %j", async (forgotten, gaps) => {
  const comparing = { copy: copyOf("participant"), service: "bank-a", isDryRun: true };
  expect((await compareParticipant(signal, comparing, [await serve("coordinator", forgotten)])).gaps).toEqual(gaps);
});

test.each([
  ["", []],
  [idOf(4), []],
  [idOf(5), ["the journal of bank-b no longer reaches back to the time of the copy"]],
])("a coordinator's copy, where a participant has dropped outcomes up to %j", async (dropped, gaps) => {
  const comparing = { copy: copyOf("coordinator"), service: "c", isDryRun: true };
  expect((await compareCoordinator(signal, comparing, [await serve("participant", dropped)])).gaps).toEqual(gaps);
});

test.each([
  ["committed, and another branch went against it", { state: "heuristic", reason: "" }, "commit"],
  ["aborted, and another branch went against it", { state: "heuristic", reason: "TIMEOUT" }, "abort"],
])("a branch that is prepared in the copy: %s", async (_what, status, decision) => {
  const prepared = [{ transaction: idOf(4), redo: new Uint8Array(0), isBound: true }];
  const comparing = { copy: copyOf("participant", prepared), service: "bank-a", isDryRun: true };
  const compared = await compareParticipant(signal, comparing, [await serve("coordinator", "", status)]);
  expect(compared.prepared).toEqual(new Map([[idOf(4), decision]]));
});

test.each([
  ["bank-a-0b9c5a5e", "commit"],
  ["bank-a-7d0e4a43", "abort"],
])("a coordinator that does not know the copy's node lists %s in a commit: its branch must %s", async (name, end) => {
  const prepared = [{ transaction: idOf(4), redo: new Uint8Array(0), isBound: true }];
  const identity = { cluster: "nemcon", node: "bank-a-0b9c5a5e", role: "participant" } as const;
  const copy = { ...copyOf("participant", prepared), meta: newMeta(identity, { service: "bank-a", sinceMs: 1 }) };
  const address = await serve("coordinator", "", { state: "committed", participants: [name, "bank-b"] });
  const compared = await compareParticipant(signal, { copy, service: "bank-a", isDryRun: true }, [address]);
  expect(compared.prepared).toEqual(new Map([[idOf(4), end]]));
});

test.each([
  { what: "has the convoy", has: [5, 7], missing: [8] },
  { what: "has prepared the convoy", has: [5], prepares: [7], missing: [8] },
  { what: "has only a later transaction", has: [5, 8], missing: [7, 6] },
  { what: "has nothing since", has: [], missing: [8, 7, 6, 5] },
  { what: "is another service's", has: [5, 7], service: "bank-b", missing: [8, 7, 6, 5] },
])(
  "6 has committed in the convoy 7, and the copy $what",
  async ({ has, prepares = [], service = "bank-a", missing }) => {
    const prepared = prepares.map((each) => ({ transaction: idOf(each), redo: new Uint8Array(0), isBound: true }));
    const copy = { ...copyOf("participant", prepared), has: (id: string) => has.map(idOf).includes(id) };
    const status = { state: "committed", participants: ["bank-a"], detail: convoyMemberText(idOf(7)) };
    const address = await serve("coordinator", "", status, [8, 7, 6, 5].map(idOf));
    const compared = await compareParticipant(signal, { copy, service, isDryRun: true }, [address]);
    expect(compared.missing.map(({ transaction }) => transaction)).toEqual(missing.map(idOf));
  },
);
