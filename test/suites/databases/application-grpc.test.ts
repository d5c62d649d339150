/** What only the gRPC transport to an application has: default values, statuses, channels and addresses. */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { ServerCredentials, status } from "@grpc/grpc-js";
import { expect, onTestFinished, test, vi } from "vitest";
import { certificateFile, keyFile, makeCertificates } from "../../../cli/certificates/make.ts";
import { WrongAnswer, type RequestName } from "../../../participant/resources/application/connection.ts";
import { GrpcConnection } from "../../../participant/resources/application/grpc.ts";
import { Application } from "../../../participant/resources/application/index.ts";
import { branchesAnswer, endAnswer, voteAnswer } from "../../../participant/resources/application/statements.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { limits } from "../../../runtime/base/values/index.ts";
import { freshDirectory, nemcon, nemconAlone } from "../../cli/nemcon.ts";
import { serveApplication } from "../../support/grpc-application.ts";

const answers = { prepare: voteAnswer, commit: endAnswer, abort: endAnswer, branches: branchesAnswer };
const yes = { vote: "BRANCH_VOTE_YES" } as const;

async function serve(...args: Parameters<typeof serveApplication>): Promise<number> {
  const { port, close } = await serveApplication(...args);
  onTestFinished(close);
  return port;
}

function asking(port: number) {
  const connection = new GrpcConnection(`grpc://ada:hush@127.0.0.1:${port}`);
  onTestFinished(() => connection.close());
  return (name: RequestName, { signal } = new AbortController()) =>
    connection.request<unknown>(name, { transaction: "t", branch: "b", operations: [] }, answers[name], signal);
}

test.each<[RequestName, string, object]>([
  ["prepare", "nothing", {}],
  ["prepare", "an unknown vote", { vote: 9 }],
  ["prepare", "a result that is not JSON", { ...yes, results: ["{"] }],
  ["prepare", "a nested result", { ...yes, results: ['{"a":{}}'] }],
  ["prepare", "too many bytes", { ...yes, detail: "x".repeat(limits.resultBytesPerBranch) }],
  ["commit", "nothing", {}],
  ["commit", "an unknown outcome", { outcome: 9 }],
  ["abort", "nothing", {}],
  ["branches", "no branch's name", { branches: [{ transaction: "t" }] }],
  ["branches", "no transaction", { branches: [{ branch: "b" }] }],
])("an answer to %s with %s is wrong", async (name, _, response) => {
  await expect(asking(await serve(() => response))(name)).rejects.toThrow(WrongAnswer);
});

test("an empty string is no detail and no result, and results keep their digits", async () => {
  const ask = asking(await serve(() => ({ ...yes, results: ["", '{"id":9007199254740993}'] })));
  expect(JSON.stringify(await ask("prepare"))).toBe(
    '{"vote":"yes","detail":null,"results":[null,{"id":9007199254740993}]}',
  );
});

test("the list of branches may exceed gRPC's usual limit", async () => {
  const branches = [{ transaction: "t", branch: "b".repeat(5_000_000) }];
  expect(await asking(await serve(() => ({ branches })))("branches")).toHaveLength(1);
});

test("a commit that is too large is never sent without its operations", async () => {
  const settings = { "grpc.max_receive_message_length": 100 };
  const port = await serve(() => ({ outcome: "BRANCH_OUTCOME_COMMITTED" }), { settings });
  const application = new Application({
    url: `grpc://127.0.0.1:${port}`,
    service: "s",
    owner: "o",
    warn: () => undefined,
  });
  onTestFinished(() => application.close());
  application.adopt("t", Buffer.from(JSON.stringify([{ call: "x".repeat(100), arguments: {} }])));
  await expect(application.end("t", "commit")).rejects.toThrow("RESOURCE_EXHAUSTED");
});

test("only the documented statuses may pass, and no error shows the password", async () => {
  let code = 1;
  const ask = asking(await serve(() => Promise.reject(Object.assign(new Error("no"), { code }))));
  const transient: unknown[] = [];
  for (; code in status; code += 1) {
    const error = await ask("prepare").catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ message: expect.not.stringContaining("hush") });
    if (!(error instanceof WrongAnswer)) transient.push(status[code]);
  }
  expect(transient).toEqual(["CANCELLED", "UNKNOWN", "DEADLINE_EXCEEDED", "ABORTED", "INTERNAL", "UNAVAILABLE"]);
});

test("the first request after the application's start reaches it, whatever proxy the environment names", async () => {
  const [port = 0, proxy] = await freePorts(2);
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("grpc_proxy", `http://127.0.0.1:${proxy}`);
  vi.stubEnv("no_grpc_proxy", "other.invalid");
  const ask = asking(port);
  await expect(ask("branches")).rejects.toThrow("ECONNREFUSED");
  await serve(() => ({}), { port });
  expect(await ask("branches")).toEqual([]);
});

test("a connection that has left a request unanswered is replaced", async () => {
  const port = await serve(() => ({}));
  const sockets: Socket[] = [];
  const relay = createServer((near) => {
    const far = connect(port, "127.0.0.1");
    for (const socket of [near, far]) sockets.push(socket.on("error", () => socket.destroy()));
    near.pipe(far).pipe(near);
  });
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    relay.close();
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  const ask = asking((relay.address() as AddressInfo).port);
  await ask("branches");
  for (const socket of sockets) socket.unpipe();
  const timeout = new AbortController();
  const unanswered = ask("branches", timeout);
  timeout.abort(new Error("no answer"));
  await expect(unanswered).rejects.toThrow("no answer");
  expect(await ask("branches")).toEqual([]);
});

test("over TLS the password goes only to an application whose authority is trusted", async () => {
  const folder = freshDirectory();
  await makeCertificates(folder, [{ name: "app", hosts: [], isNode: true }], { days: 1, renew: false });
  const pair = {
    cert_chain: readFileSync(certificateFile(folder, "app")),
    private_key: readFileSync(keyFile(folder, "app")),
  };
  const seen: unknown[] = [];
  const port = await serve(
    (_name, _request, metadata) => {
      seen.push(metadata.getMap());
      return {};
    },
    { credentials: ServerCredentials.createSsl(null, [pair]) },
  );
  const doctor = ["doctor", "--database", `grpcs://ada:hush@127.0.0.1:${port}`];
  expect((await nemcon(doctor)).stdout).toContain("unable to verify");
  expect(seen).toEqual([]);
  const environment = { NODE_EXTRA_CA_CERTS: certificateFile(folder, "authority") };
  const trusting = await nemconAlone(doctor, { environment });
  expect(trusting).toMatchObject({
    stdout: expect.stringContaining(`grpcs://***@127.0.0.1:${port} answers`),
    stderr: "",
  });
  expect(seen).toMatchObject([{ authorization: `Basic ${btoa("ada:hush")}`, "nemcon-format": "1" }]);
  // This address leads to the same server, and is not in its certificate.
  const misnamed = await nemconAlone(["doctor", "--database", `grpcs://[::ffff:127.0.0.1]:${port}`], { environment });
  expect(misnamed.stdout).toContain("UNAVAILABLE");
  expect(seen).toHaveLength(1);
});

test.each([
  ["grpc://ada:hush@127.0.0.1", "with a port"],
  ["grpc://ada:hush@127.0.0.1:1/nemcon", "without a path"],
  ["grpcs://127.0.0.1:1?token=hush", "client certificates and bearer tokens are not supported"],
  ["grpc://ada:hush/hush@127.0.0.1:1", "grpc://host:port"],
])("%s is refused, and its secret is not shown", async (address, why) => {
  const { stdout, stderr } = await nemcon(["doctor", "--database", address]);
  expect(stdout + stderr).toContain(why);
  expect(stdout + stderr).not.toContain("hush");
});
