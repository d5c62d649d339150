/**
 * Finds and asks all nodes of a cluster for a caller. Participants and acceptors are asked over their links, since they may
 * be behind a firewall. They name the other coordinators, which have no links among each other and are called directly.
 */

import { Metadata, status, type Client, type ServiceError } from "@grpc/grpc-js";
import { ownerOf, type TransactionId } from "../../protocols/index.ts";
import { NemconError, type Reason } from "../../runtime/base/errors/index.ts";
import { errorOfCall, OperatorStub } from "../../runtime/net/grpc/index.ts";
import { authorizationFor, type NodeHost } from "../../runtime/server/index.ts";
import {
  answerCall,
  definitionOf,
  packCall,
  type AnswerOf,
  type OperatorCalls,
  type OperatorMethod,
  type RequestOf,
} from "../../runtime/server/operator/index.ts";
import { isInDirectory } from "../../runtime/journal/shared/index.ts";
import { mayHaveGiven } from "../ids/check.ts";
import { isServed } from "../replicas/others.ts";

export interface NodePlace {
  readonly node: string;
  readonly role: string;
  /** Empty: none is known. */
  readonly address: string;
}

export type Described = NodePlace & AnswerOf<"Describe">;

export interface Unanswered extends NodePlace {
  readonly reason: Reason;
  readonly why: string;
}

export interface Survey {
  /** Coordinators first, and each role by name. */
  readonly answers: readonly Described[];
  readonly unanswered: readonly Unanswered[];
}

export interface ClusterNodesOptions {
  readonly host: Pick<NodeHost, "node" | "address" | "links" | "replicas" | "security" | "callers">;
  readonly own: OperatorCalls;
  /** What a peer said when it ended its link; empty: nothing. */
  readonly farewellOf: (node: string) => string;
}

/** How long a node may take for a look, and for an act, in milliseconds. */
const [LOOK_MS, ACT_MS] = [2_000, 10_000];
/** How long all pages of a caller get the same survey. */
const SURVEY_MS = 1_000;
/** A connection that was not used for so long is closed. */
const IDLE_MS = 60_000;
/** Peers name the nodes, and could name any number. */
const MOST_NODES = 1_000;
const BACKOFF = { "grpc.initial_reconnect_backoff_ms": 200, "grpc.max_reconnect_backoff_ms": 1_000 };
const NO_LINK = "No reachable node has a link to this node.";

export class ClusterNodes {
  private readonly options: ClusterNodesOptions;
  /** By caller, since each node has its own file of callers. */
  private readonly surveys = new Map<string, Promise<Survey>>();
  /** By `name@host:port`. */
  private readonly stubs = new Map<string, { readonly stub: Client; readonly idle: NodeJS.Timeout }>();

  constructor(options: ClusterNodesOptions) {
    this.options = options;
  }

  /** @param caller empty: nobody is known */
  survey(caller: string): Promise<Survey> {
    const kept = this.surveys.get(caller);
    if (kept !== undefined) return kept;
    const survey = this.askAll(caller).finally(() => {
      setTimeout(() => this.surveys.get(caller) === survey && this.surveys.delete(caller), SURVEY_MS).unref();
    });
    this.surveys.set(caller, survey);
    return survey;
  }

  /** Somebody has changed what they tell. */
  dropSurveys(): void {
    this.surveys.clear();
  }

  /** Unlike `survey`, this keeps nothing, so the console does not show these answers later. */
  async askAll(caller: string): Promise<Survey> {
    const { host, farewellOf } = this.options;
    const answers = new Map<string, Described>();
    const unanswered = new Map<string, Unanswered>();
    const asked = new Set<string>();
    const visit = async (named: NodePlace): Promise<void> => {
      const place = this.nearest(named);
      const { node, address } = place;
      if (answers.has(node) || asked.has(`${node}@${address}`) || asked.size >= MOST_NODES) return;
      asked.add(`${node}@${address}`);
      try {
        const answer = await this.ask(place, "Describe", {}, caller);
        answers.set(node, { ...answer, ...place });
        await Promise.all(answer.servers.map(visit));
      } catch (thrown) {
        const failed = unansweredBy(place, thrown);
        if (address !== "" || !unanswered.has(node))
          unanswered.set(node, { ...failed, why: farewellOf(node) || failed.why });
      }
    };
    const heads = (host.replicas?.heads ?? []).filter((head) => head.role === "coordinator" && !isInDirectory(head));
    const replicas = heads.map((head) => ({
      ...head,
      node: head.node || head.name,
      address: isServed(head) ? head.address : "",
    }));
    await Promise.all([{ node: host.node, role: "coordinator", address: "" }, ...replicas].map(visit));
    return {
      answers: [...answers.values()].toSorted(byRole),
      unanswered: [...unanswered.values()].filter(({ node }) => !answers.has(node)).toSorted(byRole),
    };
  }

  /** Whether some of these nodes answer, and none of those has met a coordinator that may have given out the id. */
  async isStrangerTo(asked: readonly NodePlace[], id: TransactionId, caller: string): Promise<boolean> {
    let hasAnswer = false;
    const meetings = asked.map(async (place) => {
      const { servers } = await this.ask(place, "Describe", {}, caller);
      hasAnswer = true;
      if (!servers.some((met) => met.node === ownerOf(id) && mayHaveGiven(id, met)))
        throw new Error("It has met none.");
    });
    return Promise.any(meetings).then(
      () => false,
      () => hasAnswer,
    );
  }

  /** What this coordinator knows of a node's address counts before what others say. */
  private nearest({ node, role, address }: NodePlace): NodePlace {
    const { host } = this.options;
    if (node === host.node) return { node, role: "coordinator", address: host.address() };
    const peer = host.links.peers().find((each) => each.node === node && each.up);
    return { node, role: peer?.role ?? role, address: peer?.address ?? address };
  }

  /** @throws NemconError the node's own, or why it gave no answer */
  async ask<Method extends OperatorMethod>(
    place: NodePlace,
    method: Method,
    request: RequestOf<Method>,
    caller: string,
  ): Promise<AnswerOf<Method>> {
    const timeoutMs = method === "Describe" || method === "FindTransactions" ? LOOK_MS : ACT_MS;
    const bytes = await this.send(place, method, request, { caller, timeoutMs });
    return definitionOf(method).responseDeserialize(Buffer.from(bytes)) as AnswerOf<Method>;
  }

  private send<Method extends OperatorMethod>(
    { node, address }: NodePlace,
    method: Method,
    request: RequestOf<Method>,
    { caller, timeoutMs }: { readonly caller: string; readonly timeoutMs: number },
  ): Promise<Uint8Array> {
    const { host, own } = this.options;
    if (host.links.isUp(node)) return host.links.call(node, "operator", packCall(method, request), timeoutMs, caller);
    if (node !== host.node && address === "") throw new NemconError("PARTICIPANT_UNREACHABLE", NO_LINK);
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    const late = new NemconError("DEADLINE_EXCEEDED", `${node} did not answer within ${timeoutMs} ms.`);
    if (node === host.node) {
      const timer = setTimeout(() => reject(late), timeoutMs);
      void answerCall(own, host.callers, { payload: packCall(method, request), client: caller })
        .then(resolve, reject)
        .finally(() => clearTimeout(timer));
      return promise;
    }
    const definition = definitionOf(method);
    this.stubOf(`${node}@${address}`).makeUnaryRequest(
      definition.path,
      (each: unknown) => definition.requestSerialize(each),
      (bytes) => bytes,
      request,
      this.metadataFor(node, address, caller),
      { deadline: Date.now() + timeoutMs },
      (error, bytes) => (error === null ? resolve(bytes as Buffer) : reject(errorOf(error, address, late))),
    );
    return promise;
  }

  /** A caller's token is never passed on: the address comes from a peer. */
  private metadataFor(node: string, address: string, caller: string): Metadata {
    const { replicas, security } = this.options.host;
    const metadata = new Metadata();
    const head = replicas?.heads.find(
      (each) => each.role === "coordinator" && each.node === node && each.address === address,
    );
    if (head !== undefined || security.identity !== null)
      metadata.set("authorization", authorizationFor(caller || null, head?.holder ?? null));
    return metadata;
  }

  private stubOf(place: string): Client {
    const known = this.stubs.get(place);
    known?.idle.refresh();
    if (known !== undefined) return known.stub;
    const stub = new OperatorStub(place, this.options.host.security, BACKOFF);
    this.stubs.set(place, { stub, idle: setTimeout(() => this.hangUp(place), IDLE_MS).unref() });
    return stub;
  }

  private hangUp(place: string): void {
    const { stub, idle } = this.stubs.get(place) ?? {};
    clearTimeout(idle);
    stub?.close();
    this.stubs.delete(place);
  }

  close(): void {
    for (const place of this.stubs.keys()) this.hangUp(place);
  }
}

/** false: the node runs, and refuses the caller or is too old to tell. */
export function isSilent({ reason }: Unanswered): boolean {
  return reason !== "CALLER_REFUSED" && reason !== "NOT_AVAILABLE";
}

export function unansweredBy({ node, role, address }: NodePlace, thrown: unknown): Unanswered {
  const { reason, message: why } = NemconError.from(thrown);
  return { node, role, address, reason, why };
}

function errorOf(error: ServiceError, address: string, late: NemconError): NemconError {
  return errorOfCall(error, (reason, message) => {
    if (error.code === status.DEADLINE_EXCEEDED) return late;
    if (error.code === status.UNIMPLEMENTED)
      return new NemconError(
        "NOT_AVAILABLE",
        "The node runs an earlier release, which does not support this request. Upgrade it.",
      );
    return new NemconError(reason, `No connection to ${address}: ${message}`);
  });
}

const ROLES = ["coordinator", "participant", "acceptor"];

export function byRole(one: NodePlace, other: NodePlace): number {
  return (
    ROLES.indexOf(one.role) - ROLES.indexOf(other.role) || one.node.localeCompare(other.node, "en", { numeric: true })
  );
}
