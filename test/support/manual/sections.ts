/**
 * The pages and sections of the manual whose examples the tests run. A test takes its path from here.
 * `repository/manual.test.ts` finds an example that no entry has, and knip finds an entry that no test takes.
 */

const paths: string[] = [];

/** The paths of all entries. */
export const all: readonly string[] = paths;

/** @param path `PAGE`, or `PAGE#one#other` for the sections with these anchors */
function tested(path: string): string {
  paths.push(path);
  return path;
}

export const djangoStart = tested("docs/start/django.md");
export const goStart = tested("docs/start/go.md");
export const laravelStart = tested("docs/start/laravel.md");
export const nodeStart = tested("docs/start/node.md");
export const railsStart = tested("docs/start/rails.md");
export const springStart = tested("docs/start/spring.md");

export const jobQueues = tested("docs/use/brokers.md#job-queues");
export const relays = tested("docs/use/brokers.md#relays");
export const calls = tested("docs/use/calls.md");
export const flows = tested("docs/use/calls.md#flows");
export const comparing = tested("docs/use/comparing.md");
export const firstTransaction = tested("docs/use/databases.md#a-first-transaction");
export const otherPrograms = tested("docs/use/databases.md#other-programs");
export const partsOnMysql = tested("docs/use/databases.md#parts-on-mysql");
export const binaryLog = tested("docs/use/databases.md#the-binary-log");
export const installing = tested("docs/use/installing.md");
export const keysOfEvents = tested("docs/use/keys.md#events");
export const keysInHeaders = tested("docs/use/keys.md#the-header-idempotency-key");
export const keysWithClient = tested("docs/use/keys.md#with-the-client");
export const messaging = tested("docs/use/messaging.md#in-an-enlisted-service#with-the-client#managing-topics#locks");
export const sending = tested("docs/use/messaging.md#sending");
export const consuming = tested("docs/use/messaging.md#consuming");
export const orms = tested("docs/use/orms.md#a-callee-and-a-caller#setting-up");
export const ormsOnMysql = tested("docs/use/orms.md#on-mysql-and-mariadb");
export const ormsOnSqlite = tested("docs/use/orms.md#on-sqlite");
export const messagesByTables = tested("docs/use/outbox.md#messages-by-two-tables");
export const inbox = tested("docs/use/outbox.md#the-inbox");
export const proxy = tested("docs/use/proxy.md#transactions-by-a-proxy");
export const httpApi = tested("docs/use/http-api.md#the-http-api");
export const changingSchemas = tested("docs/use/sqlite.md#changing-a-schema");
export const recreatedDatabase = tested("docs/use/testing.md#after-recreating-a-database");

export const servers = tested("docs/operate/deployment.md#one-process-on-each-machine#servers-one-by-one");
export const replicas = tested("docs/operate/deployment.md#replicas");
export const kubernetes = tested("docs/operate/kubernetes.md");
export const clusterConsole = tested("docs/operate/operations.md#the-console");
export const monitoring = tested("docs/operate/operations.md#what-to-monitor");
export const production = tested("docs/operate/production.md");
export const recovery = tested("docs/operate/recovery.md");
export const recoveryOnOneMachine = tested("docs/operate/recovery.md#one-machine");
export const security = tested("docs/operate/security.md");

export const operationsInSql = tested("docs/reference/applications.md#operations-in-sql");
export const failuresBelow500 = tested("docs/reference/joined-requests.md#failures-with-a-status-below-500");
export const workAfterDecision = tested("docs/reference/joined-requests.md#work-after-the-decision");
export const sharedQueues = tested("docs/reference/joined-requests.md#shared-queues");
export const privateTickets = tested("docs/reference/joined-requests.md#keeping-tickets-private");
export const tickets = tested(
  "docs/reference/tickets.md#the-callee-on-postgresql#the-callee-through-the-coordinator#without-the-library",
);

export const addingProtocol = tested("docs/internals/adding-a-protocol.md");
export const lab = tested("docs/internals/lab.md");
export const joiningAndEnding = tested("docs/internals/packages.md#joining-and-ending");

export const chart = tested("deploy/chart/README.md");

export const brokersRecipe = tested("examples/recipes/brokers.md");
export const cachesRecipe = tested("examples/recipes/caches.md");
export const jobQueuesRecipe = tested("examples/recipes/job-queues.md");
export const nodeLocksRecipe = tested("examples/recipes/locks.md#in-node");
export const pythonLocksRecipe = tested("examples/recipes/locks.md#in-python");
export const protosRecipe = tested("examples/recipes/protos.md");
export const sagas = tested("examples/sagas/README.md");
export const transfer = tested("examples/transfer/README.md");

export const client = tested("node/client/README.md#connecting#a-whole-transaction-in-one-call#step-by-step");
export const clientTickets = tested("node/client/README.md#calling-a-service-with-a-ticket");
export const embedding = tested("node/client/README.md#embedding");
export const operationsAsFunctions = tested("node/client/README.md#operations-as-functions");
export const simulatedCluster = tested("node/client/README.md#a-simulated-cluster");

export const branchRoute = tested("node/enlist/README.md#the-branch-route-on-postgresql");
export const sendingFromHooks = tested("node/enlist/README.md#sending-from-a-products-hooks");
export const batchedCalls = tested("node/enlist/README.md#clients-that-batch-calls");
export const grpcServers = tested("node/enlist/README.md#grpc-servers");
export const overload = tested("node/enlist/README.md#answering-under-overload");
export const lazyResults = tested("node/enlist/README.md#lazy-results");
export const shuttingDown = tested("node/enlist/README.md#shutting-down");
export const sentry = tested("node/enlist/README.md#sentry");
export const nodeTesting = tested("node/enlist/README.md#testing");

export const pythonSetUp = tested("python/README.md#setting-up#sentry#begin-a-transaction#explicit-tickets");
export const pythonCalls = tested("python/README.md#calls");
export const pythonEffects = tested(
  "python/README.md#messages#idempotency-keys#work-after-the-decision#the-hooks-of-orms",
);
export const pythonTesting = tested("python/README.md#testing");
