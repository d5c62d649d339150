/** The description of the HTTP API for tools, as OpenAPI 3.1. What requests may contain comes from the schemas that read them. */

import { limits, TICKET_HEADER } from "../../base/values/index.ts";
import { documentSchemas } from "../document/index.ts";
import { answerSchemas, states } from "./answers.ts";
import { listFilters } from "./console.ts";
import { withOpenObjects, withPlainMaps, withWideNumbers } from "./for-generators.ts";

type Schema = Readonly<Record<string, unknown>>;

const place = (name: string): string => `#/components/schemas/${name}`;
const ref = (name: string): Schema => ({ $ref: place(name) });
const text = { type: "string" };
const number = { type: "integer", minimum: 0 };
const statements = { type: "array", items: text };
const most = (maximum: number): Schema => ({ ...number, maximum });

function object(properties: Readonly<Record<string, Schema>>): Schema {
  return { type: "object", properties, required: Object.keys(properties) };
}

function json(description: string, schema: Schema, type = "application/json"): Schema {
  return { description, content: { [type]: { schema } } };
}

const problem = json(
  "Refused: the reason is one of docs/reference/errors.md.",
  ref("problem"),
  "application/problem+json",
);
const outcomes = {
  200: json("The outcome, which is an abort only if the request has asked for one.", ref("outcome")),
  202: json("The outcome is not known yet: look the transaction up by its id.", ref("outcome")),
  424: json("The transaction has aborted.", ref("outcome")),
  default: problem,
};

function parameter(
  name: string,
  where: "path" | "query" | "header",
  description: string,
  schema: Schema = text,
): Schema {
  return { name, in: where, description, schema, ...(where === "path" ? { required: true } : {}) };
}

const id = parameter("id", "path", "The transaction's id.", {
  type: "string",
  pattern: "^[A-Za-z][\\w-]*\\.[0-9a-z]{4}\\.[0-9a-z]{8}(-[0-9a-z]{8})?$",
});
const name = { type: "string", minLength: 1 };
const at = { ...parameter("at", "query", "The participant that has the topic.", name), required: true };
const key = parameter(
  "Idempotency-Key",
  "header",
  "A retry of a committed request with the same key changes nothing.",
  name,
);
const ticket = parameter(TICKET_HEADER, "header", "The ticket with which a service joins the transaction.", name);

function operation(summary: string, parameters: readonly Schema[], responses: Schema, body?: string): Schema {
  const requestBody =
    body === undefined ? {} : { requestBody: { ...json(summary, ref(body)), description: undefined } };
  return { summary, parameters, ...requestBody, responses };
}

/** A server-sent event, whose data is JSON. */
function event(name: string, data: string): Schema {
  const content = { type: "string", contentMediaType: "application/json", contentSchema: ref(data) };
  return object({ event: { const: name }, data: content });
}

const probes = {
  "/livez": { get: operation("Whether the process answers", [], { 200: json("It does.", text, "text/plain") }) },
  "/readyz": {
    get: operation("Whether requests may be sent here", [], {
      200: json("They may.", text, "text/plain"),
      503: json("The server is not ready for requests.", text, "text/plain"),
    }),
  },
  "/metrics": {
    get: operation("The server's metrics, in Prometheus format", [], { 200: json("Metrics.", text, "text/plain") }),
  },
  "/v1/in-doubt": {
    get: operation("List transactions that wait for a decision or for a server, the oldest first", [], {
      200: json("The transactions, 50 at most.", ref("waiting")),
      default: problem,
    }),
  },
};

const found = (description: string, schema: string): Schema => ({
  200: json(description, ref(schema)),
  default: problem,
});
const act = (summary: string, parameters: readonly Schema[], body: string): Schema => ({
  post: operation(summary, parameters, found("What was done, in words.", "acted"), body),
});
const needed = (what: string, description: string): Schema => ({
  ...parameter(what, "query", description, name),
  required: true,
});

/** Not at a sidecar. */
const cluster = {
  "/v1/cluster": { get: operation("Ask all nodes what is wrong", [], found("The cluster.", "cluster")) },
  "/v1/cluster/transactions": {
    get: operation(
      "List the transactions of all coordinators, the newest first",
      [
        ...listFilters.map((filter) =>
          parameter(
            filter,
            "query",
            `Only transactions with this ${filter}.`,
            filter === "state" ? { enum: states } : text,
          ),
        ),
        parameter("page", "query", "`next` of the previous page."),
      ],
      found("A page of transactions.", "clusterTransactions"),
    ),
  },
  "/v1/cluster/transactions/{id}": {
    get: operation(
      "Ask all nodes for a transaction",
      [id],
      found("The transaction's branches, locks and next step.", "clusterTransaction"),
    ),
  },
  "/v1/cluster/transactions/{id}/abort": act("Abort a transaction at its coordinator", [id], "operatorAbort"),
  "/v1/cluster/transactions/{id}/resolve": act("End a branch in doubt, against the protocol", [id], "operatorResolve"),
  "/v1/cluster/transactions/{id}/resolve-all": act(
    "End a transaction in doubt the same way at all its participants",
    [id],
    "operatorResolveAll",
  ),
  "/v1/cluster/transactions/{id}/forget": act(
    "Forget a heuristic outcome whose data is repaired",
    [id],
    "operatorForget",
  ),
  "/v1/cluster/parked": {
    get: operation(
      "List a consumer's parked messages, without their bodies",
      [
        at,
        needed("topic", "The topic's name."),
        needed("consumer", "The consumer's name."),
        parameter("after", "query", "`next` of the previous page.", number),
      ],
      found("A page of messages.", "parkedMessages"),
    ),
  },
  "/v1/cluster/parked/retry": act("Retry a parked message", [], "operatorParked"),
  "/v1/cluster/parked/drop": act("Delete a parked message", [], "operatorParked"),
};

const transactions = {
  ...cluster,
  "/v1/transactions": {
    post: operation("Run a transaction", [key], outcomes, "transaction"),
    get: operation(
      "List transactions, the newest first",
      [
        parameter(
          "state",
          "query",
          "Only transactions in this state. in-doubt: also transactions that wait for a server, in whatever state.",
          { enum: states },
        ),
        parameter(
          "limit",
          "query",
          "The maximum number of transactions in an answer; default: 100.",
          most(limits.itemsPerPage),
        ),
        parameter("page", "query", "`next` of the previous page."),
      ],
      { 200: json("A page of transactions.", ref("list")), default: problem },
    ),
  },
  "/v1/transactions/{id}": {
    get: operation("Show a transaction", [id], { 200: json("Its state.", ref("status")), default: problem }),
  },
  "/v1/transactions/begin": {
    post: operation(
      "Open a transaction, to work in it call by call",
      [key],
      {
        ...outcomes,
        // Generated clients read every 2xx by the schema of the lowest status.
        200: json("The outcome of the transaction that has used this key.", {
          anyOf: [ref("outcome"), { ...ref("begun"), "x-only-with-status": 201 }],
        }),
        201: json("The transaction is open.", ref("begun")),
      },
      "begin",
    ),
  },
  "/v1/transactions/{id}/branches/{participant}": {
    post: operation(
      "Work at a participant in an open transaction",
      [id, parameter("participant", "path", "The participant's name."), ticket],
      {
        ...outcomes,
        200: json("What the operations returned, or the outcome if the transaction is over.", {
          anyOf: [
            object({ results: { type: "array", items: ref("result") } }),
            ref("outcome"),
            object({
              reply: {
                type: ["object", "null"],
                description: "Only after `native`: the head and the rows of the database's own reply.",
              },
            }),
          ],
        }),
      },
      "work",
    ),
  },
  "/v1/transactions/join": {
    post: operation("Join another caller's transaction, once", [{ ...ticket, required: true }], {
      200: json("Operations with this ticket are accepted until its holder leaves.", ref("joined")),
      default: problem,
    }),
  },
  "/v1/transactions/leave": {
    post: operation(
      "End the work of a ticket's holder",
      [{ ...ticket, required: true }],
      {
        200: json("An empty object, or after `failed` the outcome.", {
          anyOf: [{ type: "object", maxProperties: 0 }, ref("outcome")],
        }),
        424: outcomes[424],
        default: problem,
      },
      "leave",
    ),
  },
  "/v1/runs": {
    post: operation(
      "Begin a run of work that a package does in its own process",
      [],
      found("The run's tickets, or how it has ended.", "run"),
      "runBegin",
    ),
  },
  "/v1/runs/ticket": {
    post: operation("Get a ticket for a further call of a run", [], found("The ticket.", "callTicket"), "runTicket"),
  },
  "/v1/runs/end": {
    post: operation(
      "Report a run's work and calls, which commits or aborts it",
      [],
      found("The outcome, or when to run again.", "run"),
      "runReport",
    ),
  },
  "/v1/parts": {
    post: operation(
      "Join a transaction on the application's own SQLite connection",
      [
        { ...ticket, required: true },
        parameter("commit", "query", "`blocked`: the service keeps a handler's COMMIT from its connection."),
      ],
      {
        200: json(
          "The statements to run around the request, and the path that closes the part.",
          object({ transaction: text, participant: text, first: statements, last: statements, close: text }),
        ),
        default: problem,
      },
    ),
  },
  "/v1/parts/{id}/{participant}": {
    post: {
      ...operation(
        "Hand in the rows of a part, and leave",
        [id, parameter("participant", "path", "The participant's name."), { ...ticket, required: true }],
        { 200: json("The rows belong to the transaction.", { type: "object" }), default: problem },
      ),
      requestBody: json("What the part's last statement has returned.", object({ rows: text })),
    },
  },
  "/v1/pending-work": {
    post: {
      ...operation("Tell a sidecar of work that follows a response, until this connection is closed", [], {
        200: json("With a context, one line follows: committed, aborted or discarded.", text, "text/plain"),
        default: problem,
      }),
      requestBody: json("The request's header Nemcon-Context, to learn what becomes of its response.", {
        type: "object",
        properties: { context: text },
      }),
    },
  },
  "/v1/transactions/{id}/commit": { post: operation("Commit an open transaction", [id], outcomes, "commit") },
  "/v1/transactions/{id}/abort": { post: operation("Abort a transaction", [id], outcomes) },
  "/v1/messages": {
    get: operation(
      "List a participant's topics and their consumers",
      [
        at,
        parameter(
          "pageSize",
          "query",
          "The maximum number of topics in an answer, by their names; default: all, the largest first.",
          most(limits.itemsPerPage),
        ),
        parameter("after", "query", "The last topic of the page before. The page after the last one is empty."),
      ],
      {
        200: json("The topics.", ref("topics")),
        default: problem,
      },
    ),
  },
  "/v1/messages/{topic}": {
    get: operation(
      "Read messages: the next ones of a consumer, or those after a position",
      [
        parameter("topic", "path", "The topic's name."),
        at,
        parameter(
          "consumer",
          "query",
          "The consumer that handles the messages; default: none, so the messages are only read.",
        ),
        parameter("worker", "query", "The name of this worker. Other workers of the consumer get different messages."),
        parameter("holdMs", "query", "How long the messages are reserved for this worker.", number),
        parameter(
          "lanes",
          "query",
          "The number of lanes into which a new consumer's messages are divided.",
          most(limits.lanes),
        ),
        parameter("after", "query", "Without a consumer: the position after which to read.", number),
        parameter(
          "limit",
          "query",
          "The maximum number of messages in an answer; default: 100.",
          most(limits.itemsPerPage),
        ),
        parameter("waitMs", "query", "How long to wait if there is no message.", number),
        parameter(
          "parkedInBatches",
          "query",
          "Whether an answer may have several parked messages. Each answer then has `operations` in place of `operation`.",
          { type: "boolean" },
        ),
      ],
      { 200: json("The messages, and the operation that takes them.", ref("messages")), default: problem },
    ),
  },
  "/v1/members": {
    get: operation(
      "List the names in the store of shared journals with their holders, and the other nodes. Not at a sidecar",
      [
        parameter("after", "query", "A version: the answer waits until the list has a different version."),
        parameter("waitMs", "query", "How long the request waits at most; default: 30000.", {
          type: "integer",
          minimum: 0,
        }),
      ],
      { 200: json("The members.", ref("members")), default: problem },
    ),
  },
  "/v1/locks/{lock}": {
    get: operation(
      "Tell who holds a lock, or wait for its next holder",
      [
        parameter("lock", "path", "The lock's name.", name),
        { ...at, description: "The participant that keeps the lock." },
        parameter("after", "query", "A fencing token: the answer waits for a holder with a higher token.", {
          type: "integer",
          minimum: 0,
        }),
        parameter("waitMs", "query", "How long the request waits at most; default: 30000.", {
          type: "integer",
          minimum: 0,
        }),
      ],
      {
        200: json("The lock. While it is free, the holder is empty and the token 0.", ref("holding")),
        default: problem,
      },
    ),
  },
  "/v1/events": {
    get: operation(
      "Follow changes of state, as server-sent events",
      [parameter("transaction", "query", "Only this transaction; default: all.")],
      {
        200: json(
          "An event for each change, without an end. The schema is that of one event.",
          { oneOf: [event("transaction", "status"), event("error", "problem")] },
          "text/event-stream",
        ),
        default: problem,
      },
    ),
  },
};

/** @param hasTransactions false: of a server that clients don't send transactions to */
export function openApi(hasTransactions: boolean): Schema {
  const answers = withOpenObjects(answerSchemas(place));
  const { problem, waiting } = answers;
  return withWideNumbers({
    openapi: "3.1.0",
    info: { title: "nemcon", version: "1", description: "Atomic commit across services." },
    paths: withOpenObjects(hasTransactions ? { ...probes, ...transactions } : probes),
    components: {
      schemas: hasTransactions ? { ...withPlainMaps(documentSchemas(place)), ...answers } : { problem, waiting },
    },
  });
}

/** The methods that a path has, by the description; null: there is no such path. */
export function methodsOf(path: string, hasTransactions: boolean): string[] | null {
  const paths: Readonly<Record<string, object>> = hasTransactions ? { ...probes, ...transactions } : probes;
  const found = Object.entries(paths).filter(([known]) =>
    new RegExp(`^${known.replaceAll(/\{\w+\}/g, "[^/]+")}$`).test(path),
  );
  // Such as /v1/transactions/begin, which is no id.
  const [, methods] = found.find(([known]) => known === path) ?? found[0] ?? [];
  return methods === undefined ? null : Object.keys(methods).map((method) => method.toUpperCase());
}
