/** What libraries and servers of release 55c67ae send, and what they are told. test/soak/upgrade.test.ts runs the real ones. */

import { once } from "node:events";
import { promisify } from "node:util";
import { Client as GrpcClient, credentials, Server, ServerCredentials, type ServiceError } from "@grpc/grpc-js";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type * as proto from "../../proto/gen/index.ts";
import { connect } from "../../client/index.ts";
import { CoordinatorStub, services } from "../../runtime/grpc/index.ts";
import { fromServiceError } from "../../runtime/grpc/status.ts";
import { unpackResults } from "../../runtime/values/index.ts";
import { NemconError } from "../../runtime/errors/index.ts";
import { refusalIn } from "../../service/grpc/index.ts";
import { Cluster } from "../integration/client/cluster.ts";
import { TestNode } from "../runtime/link/node.ts";

/** An UPDATE with positional parameters that expects one row, and a SELECT with named ones, as that library packs them. */
const PACKED = Buffer.from(
  "0235555044415445206163636f756e74205345542062616c616e6365203d2062616c616e6365202b203f205748455245206964203d203f0200020105000000000000000101000000000000001753454c454354203a6120415320612c203a62204153206200010201610302c3bc016202000000000000f83f",
  "hex",
);
const RESULTS = [
  { rowsAffected: 1, columns: [], rows: [] },
  { rowsAffected: 1, columns: ["a", "b"], rows: [["ü", 1.5]] },
];
const submitOf = (packing: number, packedOperations = PACKED) => ({
  packing,
  branches: [{ participant: "bank-a", packedOperations }],
});

let cluster: Cluster;
let stub: InstanceType<typeof CoordinatorStub>;

beforeAll(async () => {
  cluster = await Cluster.start();
  stub = new CoordinatorStub(cluster.coordinator.address);
});

afterAll(() => (stub.close(), cluster.close()));

const submit = (request: ReturnType<typeof submitOf>) =>
  new Promise((resolve) =>
    stub.submit(request, (error, answer) =>
      resolve(error ? fromServiceError(error) : unpackResults(answer!.outcome!.branches[0]!.packedResults)),
    ),
  );

test("operations in packing 1 run, and their results come packed, by a call and on a stream", async () => {
  expect(await submit(submitOf(1))).toEqual(RESULTS);
  const stream = stub.submitStream();
  stream.end({ submits: [{ tag: 1, submit: submitOf(1) }] });
  const [answer] = ((await stream.toArray()) as proto.SubmitStreamResponse__Output[]).flatMap(({ answers }) => answers);
  expect(unpackResults(answer!.outcome!.branches[0]!.packedResults)).toEqual(RESULTS);
  await cluster.settled();
  expect(cluster.read("bank-a", "SELECT balance FROM account WHERE id = 1")).toEqual([[110]]);
});

test("a packed statement that expects no row aborts if it changes one", async () => {
  const expectsNone = Buffer.from(PACKED);
  // After the text comes the number of expected rows, plus one.
  expectsNone[PACKED.indexOf("id = ?") + 6] = 1;
  const answer = await promisify(stub.submit.bind(stub))(submitOf(1, expectsNone));
  expect(answer?.outcome?.reason).toBe("EXPECTATION_FAILED");
});

test.each([
  ["a newer packing", submitOf(5), "VERSION_MISMATCH"],
  ["packed operations without their packing", submitOf(0), "INVALID_REQUEST"],
  ["packed operations that are cut short", submitOf(1, PACKED.subarray(0, 20)), "INVALID_REQUEST"],
])("%s: refused", async (_, request, reason) => {
  expect(await submit(request)).toMatchObject({ reason });
});

test("a retry that a restarted coordinator can't answer yet is pending for that library, which then asks again", () => {
  const early = new NemconError("NOT_CONFIRMED", "It has just started.");
  expect(refusalIn(1, "c.0001.00000001", early)).toMatchObject({ kind: "unknown", transaction: "c.0001.00000001" });
  expect(refusalIn(0, "c.0001.00000001", early)).toBe(early);
  const overloaded = new NemconError("OVERLOADED", "Nothing was begun.");
  expect(refusalIn(1, "c.0001.00000001", overloaded)).toBe(overloaded);
});

test("the link of such a server is refused with a reason that stops it, and a sentence that names the upgrade", async () => {
  const dialer = new GrpcClient(cluster.coordinator.address, credentials.createInsecure(), {
    "grpc.enable_http_proxy": 0,
  });
  onTestFinished(() => dialer.close());
  const link = dialer.makeBidiStreamRequest(
    "/nemcon.v1.Peer/Link",
    (bytes: Buffer) => bytes,
    (bytes) => bytes,
  );
  link.write(Buffer.alloc(0));
  const [error] = (await once(link, "error")) as [ServiceError];
  expect(fromServiceError(error)).toMatchObject({
    reason: "IDENTITY_MISMATCH",
    message: expect.stringMatching(/55c67ae.*Upgrade it/) as string,
  });
});

/** A server that speaks only gRPC, and begins transactions without their start time. */
async function earlierServer(): Promise<string> {
  const server = new Server();
  onTestFinished(() => server.forceShutdown());
  const Begin = (_: unknown, answer: (error: null, begun: object) => void) =>
    answer(null, { transaction: "c.0001.00000001" });
  server.addService(services.coordinator, { Begin });
  return `127.0.0.1:${await promisify(server.bindAsync.bind(server))("127.0.0.1:0", ServerCredentials.createInsecure())}`;
}

test("a node that dials such a server has a refusal that keeps it from being ready", async () => {
  const node = new TestNode("p", "participant");
  onTestFinished(() => node.close());
  node.links.dial(await earlierServer());
  expect((await node.next("refused")).refused).toMatchObject({
    reason: "VERSION_MISMATCH",
    isDialed: true,
    message: expect.stringContaining("docs/operate/upgrading.md") as string,
  });
});

test("the library runs no work at such a coordinator, which would skip its key", async () => {
  const client = connect(await earlierServer());
  onTestFinished(() => client.close());
  const work = () => Promise.reject(new Error("it ran"));
  await expect(client.transact(work, { key: "k" })).rejects.toMatchObject({ reason: "VERSION_MISMATCH" });
});
