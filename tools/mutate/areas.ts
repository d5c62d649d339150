/** The code under mutation tests, and for each area the tests that run in one process and are nearest to it. */

export interface Area {
  /** Folders and files whose mutants are tested. */
  readonly sources: readonly string[];
  /** Folders and files of tests. A mutant meets only those tests that reach its code. */
  readonly tests: readonly string[];
  /** The only test files that a source's mutants meet, by the start of its path. The first entry that fits counts. */
  readonly nearest?: Readonly<Record<string, readonly string[]>>;
  /**
   * For an area whose worker is costly to replace, since it keeps servers (test/support/shared.ts). A mutant of a constant
   * loads these folders anew, and a test that hangs fails within the worker.
   */
  readonly reloaded?: readonly string[];
  /** Whether every mutant loads them anew, since their modules cache results that would hide it. */
  readonly hasCaches?: boolean;
}

const machines = ["test/runtime/engine", "test/coordinator/ids"];
const databases = "test/suites/databases";
const node = "test/suites/node";
/** The helpers that keep servers hold classes of the code under test. */
const helpers = ["test/support/databases", "test/support/enlist"];

/** Long tests of other code, which no area runs: each mutant that survives would cost all their time. */
export const tooLong = ["test/coordinator/ids/ids.test.ts", "test/coordinator/admission/admission.test.ts"];

const unit = (...names: string[]): string[] => names.map((name) => `test/node/enlist/${name}.test.ts`);
const served = (...names: string[]): string[] => names.map((name) => `${node}/enlist/${name}.test.ts`);
const ofOwnRoute = [...served("statements", "isolation", "notifications"), "test/contract/postgres.test.ts"];

/** Nearly every test of node/enlist/ reaches its core, so a survivor would otherwise cost the time of all of them. */
const nearestToOrm = {
  "node/enlist/routes/branch/comparison": served("branch", "isolation"),
  "node/enlist/routes/branch/route": unit("branch-route"),
  "node/enlist/routes/branch/session": served("sqlite", "branch"),
  "node/enlist/routes/branch/": served("branch"),
  "node/enlist/calls/batches": served("frameworks"),
  "node/enlist/calls/services": served("calls", "sqlite", "frameworks"),
  "node/enlist/calls/addresses": served("calls", "sqlite"),
  "node/enlist/calls/http2": served("calls"),
  "node/enlist/calls/callee": served("safe-calls", "calls"),
  "node/enlist/calls/outside": served("safe-calls", "calls"),
  "node/enlist/adapters/pools/typeorm-objects": served("safe-calls"),
  "node/enlist/packages/frameworks": served("frameworks"),
  "node/enlist/calls/grpc/": served("calls"),
  "node/enlist/calls/": unit("calls"),
  "node/enlist/scope/admission": served("load"),
  "node/enlist/scope/places": served("load"),
  "node/enlist/gate/": unit("gate", "single-runs"),
  "node/enlist/routes/mysql/meaning": unit("texts"),
  "node/enlist/routes/mysql/": served("mysql"),
  "node/enlist/routes/postgres/taken-settings": served("tenants"),
  "node/enlist/routes/postgres/routes": served("flows"),
  "node/enlist/routes/postgres/second-call": served("flows"),
  "node/enlist/routes/postgres/adoption": served("flows", "branch"),
  "node/enlist/routes/postgres/meaning": unit("texts"),
  "node/enlist/routes/postgres/used-tables": served("isolation"),
  "node/enlist/routes/postgres/notifications": served("notifications"),
  "node/enlist/routes/postgres/overlapped-prepares": [`${node}/overlaps.test.ts`],
  "node/enlist/routes/postgres/own-route": ofOwnRoute,
  "node/enlist/routes/postgres/session-locks": ofOwnRoute,
  "node/enlist/routes/postgres/branch-route": served("branch", "isolation", "notifications"),
  "node/enlist/routes/postgres/sample": served("branch", "isolation"),
  "node/enlist/routes/postgres/session-state": unit("session-state"),
  "node/enlist/routes/postgres/driver": [...unit("pg-driver"), ...served("libraries")],
  "node/enlist/routes/postgres/branch-connection": served("branch"),
  "node/enlist/routes/postgres/decisions": served("decision", "after-decision"),
  "node/enlist/routes/postgres/refused-ticket": served("frameworks"),
  "node/enlist/routes/postgres/": served("statements"),
  "node/enlist/adapters/sqlite/prisma-values": unit("prisma-values"),
  ...Object.fromEntries(
    [
      "routes/sqlite/own-",
      "routes/sqlite/write-turn",
      "routes/sqlite/driver",
      "adapters/sqlite/knex",
      "adapters/sqlite/typeorm",
    ].map((name) => [
      `node/enlist/${name}`,
      [...unit("own-connection"), "test/suites/node/sqlite-own-connection.test.ts"],
    ]),
  ),
  "node/enlist/routes/sqlite/": [...unit("texts"), ...served("sqlite")],
  "node/enlist/adapters/sqlite/": served("sqlite"),
  "node/enlist/adapters/pools/sequelize-objects": served("effects"),
  "node/enlist/core/held-messages": served("effects"),
  "node/enlist/requests/grpc-server": served("calls"),
  "node/enlist/requests/handler-run": served("keys", "effects"),
  "node/enlist/requests/own-answers": served("keys", "effects"),
  "node/enlist/requests/serve-own": served("keys"),
  "node/enlist/scope/enter-gate": unit("gate"),
  "node/enlist/transactions/transact-options": served("keys", "effects"),
  "node/enlist/effects/local-effects": unit("local-effects"),
  "node/enlist/effects/survivors": unit("survivors"),
  "node/enlist/effects/after-decision": served("effects", "after-decision"),
  "node/enlist/effects/": served("effects"),
  "node/enlist/transactions/atomic": served("effects"),
  "node/enlist/transactions/client-calls": served("effects"),
  "node/enlist/transactions/consume": served("consume"),
  "node/enlist/core/client-transact": served("frameworks"),
  "node/enlist/core/decision": served("decision", "after-decision"),
  "node/enlist/scope/isolation": unit("snapshot-watch"),
  "node/enlist/requests/keys/": served("keys", "effects"),
  "node/enlist/requests/exchange": unit("middleware"),
  "node/enlist/core/meaning": unit("texts"),
  "node/enlist/core/lazy-results": served("frameworks"),
  "node/enlist/requests/response-body": served("frameworks"),
  "node/enlist/requests/verdict": [...unit("middleware"), ...served("safe-calls", "frameworks")],
  "node/enlist/core/unverified": served("frameworks"),
  "node/enlist/core/waiting-work": served("after-decision"),
  "node/enlist/adapters/enlist": [...unit("options"), ...served("libraries", "mysql")],
  "node/enlist/core/failure-response": unit("middleware"),
  "node/enlist/requests/held-response": unit("middleware"),
  "node/enlist/requests/middleware": [...unit("middleware"), ...served("frameworks")],
  "node/enlist/options": unit("options"),
  "node/enlist/scope/part": unit("part"),
  "node/enlist/adapters/pools/": [...unit("options"), ...served("libraries", "mysql", "packages")],
  "node/enlist/core/rejections": unit("unhandled"),
  "node/enlist/core/strict": [...unit("scope"), ...served("libraries")],
  "node/enlist/other-parts": served("flows", "sql-guards", "statements"),
  "node/enlist/packages/": [...unit("pg-driver"), ...served("packages", "libraries", "branch")],
  "node/enlist/warnings": unit("warnings"),
  "node/enlist/": [...unit("scope", "tickets"), ...served("libraries", "sqlite", "after-decision")],
};

const resources = "participant/resources";
const pure = (name: string, folder = "sql-common"): string[] => [`test/${resources}/${folder}/${name}.test.ts`];
const onServer = (...names: string[]): string[] => names.map((name) => `${databases}/${name}.test.ts`);
const ofTranslation = [...pure("statements"), ...pure("statements", "mariadb")];

const nearestToSqlCommon = {
  branch: onServer("branch", "kept-session", "guarded-writes"),
  connections: onServer("branch"),
  continuity: onServer("continuity", "ownership"),
  convoy: onServer("sql-database", "branch", "convoy-members"),
  database: onServer("sql-database", "ownership"),
  "enlisted-branch": pure("enlisted-branch"),
  "key-hashes": onServer("key-hashes"),
  "lock-look": pure("lock-watch"),
  "wait-graph": pure("lock-watch"),
  "lock-watch": pure("lock-watch"),
  "notification-sender": pure("notification-sender"),
  locks: ofTranslation,
  ownership: onServer("claims", "ownership"),
  pool: pure("pool"),
  savepoints: [...pure("statements"), ...pure("savepoints")],
  server: [...ofTranslation, ...onServer("branch", "mariadb-session")],
  text: ofTranslation,
  waiters: pure("waiters"),
  "": [...pure("tickets"), ...onServer("sql-database")],
};

const nearestToMariadb = {
  address: pure("addresses"),
  convoys: [...pure("convoys", "mariadb"), ...onServer("convoy-members")],
  failures: pure("failures", "mariadb"),
  guard: onServer("guarded-writes"),
  inspect: [...pure("inspect", "mariadb"), ...onServer("xa-guards", "binary-log")],
  "own-branches": onServer("xa-guards"),
  replication: onServer("binary-log"),
  resource: [...pure("enlisted-branch"), ...onServer("xa-guards", "mariadb-session", "kept-session")],
  "schema-changes": onServer("kept-session"),
  "session-watch": pure("session-watch", "mariadb"),
  statements: ofTranslation,
  grants: [...pure("grants", "mariadb"), ...onServer("xa/store")],
  "hidden-reads": onServer("xa/store"),
  "lock-waits": onServer("xa/parts", "xa/set-up", "mariadb-session"),
  ticket: onServer("xa/store", "xa/parts", "xa/set-up"),
  values: [...pure("values", "mariadb"), ...onServer("mariadb-session")],
  "": onServer("mariadb-session"),
};

const onSqlite = (...names: string[]): string[] => names.flatMap((name) => pure(name, "sqlite"));
const ofSchemas = (...names: string[]): string[] => onSqlite(...names.map((name) => `schemas/${name}`));
const ofCalls = (...names: string[]): string[] => onSqlite(...names.map((name) => `calls/${name}`));
const ofRows = onSqlite("searches/earlier-rows", "searches/side-by-side", "searches/cost", "interactive");

/** The code that executes, votes and applies on SQLite. Nearly every test of the resource reaches all of it. */
const nearestToVotes = Object.fromEntries(
  Object.entries({
    "branches/execute": [
      ...ofCalls("answers", "waits", "commits", "statements"),
      ...onSqlite("tables/keyed", "damaged"),
      ...ofSchemas("beside-applications"),
    ],
    "branches/commit": [
      ...ofCalls("commits"),
      ...onSqlite("damaged", "tables/keyed"),
      ...ofSchemas("outside", "search-indexes", "beside-applications"),
    ],
    "branches/open": [...ofCalls("answers", "waits", "commits", "statements"), ...onSqlite("write-turns")],
    "prepare/attempt": [
      ...ofCalls("answers", "waits", "statements", "earlier-rows"),
      ...onSqlite("searches/earlier-rows", "searches/side-by-side", "interactive"),
      ...ofSchemas("beside-applications"),
    ],
    "prepare/high-values": onSqlite("high-values"),
    "prepare/verdict": ofCalls("answers", "waits"),
    "prepare/earlier-rows": [...ofRows, ...ofCalls("earlier-rows"), ...ofSchemas("outside", "parent-keys")],
    "prepare/touched-rows": [
      ...ofRows,
      ...ofCalls("earlier-rows", "statements"),
      ...ofSchemas("parent-keys", "search-indexes"),
    ],
    "rows/apply": [...onSqlite("rows/apply", "damaged"), ...ofSchemas("outside", "search-indexes", "settings")],
    "rows/images": [...onSqlite("rows/images"), ...ofSchemas("outside", "search-indexes")],
    "rows/index-trial": [...onSqlite("rows/apply"), ...ofSchemas("search-indexes")],
    "rows/renumbering": onSqlite("rows/renumbering"),
    "outside/guards": [...ofCalls("commits"), ...ofSchemas("guards", "used-tables", "outside")],
    "statements/virtual-tables": ofSchemas("search-indexes", "used-tables", "application-schema"),
  }).map(([file, tests]) => [`${resources}/sqlite/${file}.ts`, tests]),
);

const ofMembers = onServer("convoy-members");

const nearestToConvoys = {
  "coordinator/convoys": ["acceptors", "convoys", "notices", "outcomes", "promises", "routes", "work"].map(
    (name) => `test/coordinator/convoys/${name}.test.ts`,
  ),
  [`${resources}/sql-common/convoy.ts`]: [...ofMembers, ...onServer("branch")],
  [`${resources}/postgres/convoys.ts`]: ofMembers,
  [`${resources}/postgres/sequences.ts`]: ofMembers,
  [`${resources}/mariadb/convoys.ts`]: [...pure("convoys", "mariadb"), ...ofMembers],
  [`${resources}/mariadb/session-watch.ts`]: pure("session-watch", "mariadb"),
};

const ofReader = (...names: string[]): string[] => names.map((name) => `test/runtime/databases/sql/${name}.test.ts`);

const nearestToSql = {
  "runtime/databases/sql/assignments": ofReader("tables"),
  "runtime/databases/sql/control": ofReader("control"),
  "runtime/databases/sql/guard": [...pure("enlisted-branch"), ...onServer("guarded-writes")],
  "runtime/databases/sql/level-request": pure("enlisted-branch"),
  "runtime/databases/sql/notify": served("notifications"),
  "runtime/databases/sql/tables": ofReader("tables"),
  "runtime/databases/sql/": ofReader("tokens", "effects", "tables"),
};

/** @param nearest by the start of a file's name in the folder */
function resourceArea(folder: string, nearest: Readonly<Record<string, readonly string[]>>): Area {
  const path = `${resources}/${folder}`;
  return {
    sources: [path],
    tests: [...new Set(Object.values(nearest).flat())],
    nearest: Object.fromEntries(Object.entries(nearest).map(([start, tests]) => [`${path}/${start}`, tests])),
    reloaded: ["participant", `test/${resources}`, databases, ...helpers],
  };
}

export const areas: Readonly<Record<string, Area>> = {
  protocols: {
    sources: ["protocols"],
    tests: [
      "test/protocols",
      "test/suites/simulations/explore/ballots.test.ts",
      "test/coordinator/convoys",
      ...machines,
    ],
  },
  engine: {
    sources: ["runtime/engine", "participant/participant.ts"],
    tests: [
      "test/runtime/engine",
      "test/coordinator/ids",
      "test/coordinator/failures.test.ts",
      "test/protocols/two-phase",
    ],
  },
  "shared-journal": {
    sources: ["runtime/journal/shared"],
    tests: ["test/runtime/journal/shared", `${databases}/log-store.test.ts`],
  },
  "read-ahead": {
    sources: ["runtime/journal/read-ahead.ts", "runtime/engine/live-entries.ts"],
    tests: ["test/runtime/journal/shared/read-ahead.test.ts", "test/runtime/engine/live-entries.test.ts"],
  },
  "after-loss": {
    sources: ["cli/recovery/stale.ts", `${resources}/sql-common/manual-commits.ts`],
    tests: ["test/cli/recovery/stale.test.ts", ...pure("manual-commits", "sql-common")],
  },
  reach: {
    sources: ["participant/reach.ts", "participant/database-probes.ts"],
    tests: onServer("reach"),
  },
  "outside-writers": {
    sources: [
      "runtime/databases/write-turns",
      ...[
        "rows/read-set",
        "branches/file-watch",
        "write-turns/write-turns",
        "write-turns/write-hold",
        "write-turns/hold-budget",
        "write-turns/locked-out",
      ].map((file) => `${resources}/sqlite/${file}.ts`),
    ],
    tests: [
      ...["outside-reads", "write-turns", "write-lock", "schemas/outside", "schemas/migrations", "damaged"].flatMap(
        (name) => pure(name, "sqlite"),
      ),
      "test/node/enlist/own-connection.test.ts",
    ],
  },
  "sqlite-parts": {
    sources: [`${resources}/sqlite/parts`, `${resources}/sqlite/branches/part-calls.ts`],
    tests: ["rows", "turn", "computed", "triggers"].flatMap((name) => pure(`parts/${name}`, "sqlite")),
  },
  "sqlite-searches": {
    sources: [
      ...["blocks", "comparisons", "conditions", "searches"].map((name) => `statements/${name}`),
      ...["slices", "search-locks", "key-searches"].map((name) => `rows/${name}`),
    ].map((file) => `${resources}/sqlite/${file}.ts`),
    tests: ["searches", "slices", "side-by-side"].flatMap((name) => pure(`searches/${name}`, "sqlite")),
  },
  "sqlite-votes": {
    sources: Object.keys(nearestToVotes),
    tests: [...new Set(Object.values(nearestToVotes).flat())],
    nearest: nearestToVotes,
  },
  mover: {
    sources: ["mover", "table", "restores", "backlog"].map((name) => `participant/outbox/${name}.ts`),
    tests: ["test/participant/outbox"],
  },
  consumers: {
    sources: ["participant/tables/consumers.ts", "participant/messaging/{all-lanes,behind-parked,retries}.ts"],
    tests: ["test/participant/messaging"],
  },
  receipts: {
    sources: ["participant/tables/receipts.ts"],
    tests: ["test/participant/messaging/receipts.test.ts"],
  },
  "at-once": {
    sources: [
      "sidecar/relay/at-once.ts",
      "sidecar/relay/window.ts",
      "sidecar/relay/attempts.ts",
      "sidecar/relay/share.ts",
    ],
    tests: ["at-once-requests", "at-once", "at-once-shares", "window", "attempts"].map(
      (name) => `test/sidecar/relay/${name}.test.ts`,
    ),
    nearest: {
      "sidecar/relay/window": ["test/sidecar/relay/window.test.ts"],
      "sidecar/relay/attempts": ["test/sidecar/relay/attempts.test.ts"],
    },
  },
  external: {
    sources: ["participant/resources/external", "participant/lacking-votes.ts"],
    tests: [
      "test/participant/lacking-votes.test.ts",
      "test/participant/resources/external",
      "test/runtime/engine/external-commit.test.ts",
      "test/lab/simulate/tickets.test.ts",
    ],
  },
  "sql-common": resourceArea("sql-common", nearestToSqlCommon),
  mariadb: resourceArea("mariadb", nearestToMariadb),
  "postgres-guard": {
    ...resourceArea("postgres", { guard: onServer("guarded-writes") }),
    sources: [`${resources}/postgres/guard.ts`],
  },
  sql: {
    sources: ["runtime/databases/sql"],
    tests: [...new Set(Object.values(nearestToSql).flat())],
    nearest: nearestToSql,
    reloaded: [
      "runtime/databases/sql",
      "test/runtime/databases/sql",
      "participant",
      `test/${resources}`,
      databases,
      ...helpers,
    ],
    hasCaches: true,
  },
  convoys: {
    sources: Object.keys(nearestToConvoys),
    tests: [...new Set(Object.values(nearestToConvoys).flat())],
    nearest: nearestToConvoys,
    reloaded: ["coordinator", "test/coordinator", "participant", `test/${resources}`, databases, ...helpers],
  },
  transactions: {
    sources: ["coordinator/transactions"],
    tests: ["test/coordinator", "test/lab/testing/default-key-home.test.ts"],
    nearest: {
      "coordinator/transactions/deadlocks": ["test/coordinator/transactions/deadlocks.test.ts"],
    },
  },
  runs: {
    sources: ["runtime/api/runs", "runtime/base/values/calls/ledger.ts"],
    tests: ["test/integration/http/runs.test.ts", "test/runtime/api/run-overlaps.test.ts"],
  },
  reruns: {
    sources: [
      "node/client/transact.ts",
      "runtime/api/reruns.ts",
      "runtime/base/values/calls/proofs.ts",
      "runtime/base/values/calls/answers.ts",
    ],
    tests: [
      "test/node/client/transact.test.ts",
      "test/runtime/base/proofs.test.ts",
      "test/runtime/base/call-answers.test.ts",
      "test/lab/testing/keys.test.ts",
      ...["transact", "last"].map((name) => `test/integration/client/${name}.test.ts`),
    ],
  },
  overlaps: { sources: ["node/client/overlaps.ts"], tests: ["test/node/client/overlaps.test.ts"] },
  "background-sync": {
    sources: ["runtime/journal/background-sync.ts"],
    tests: ["test/runtime/journal/background-sync.test.ts"],
  },
  "id-check": { sources: ["coordinator/ids/check.ts"], tests: ["test/coordinator/ids/check.test.ts"] },
  "stream-ids": {
    sources: ["coordinator/ids/stream-ids.ts", "runtime/net/grpc/renewed-stub.ts", "node/client/submit/ids.ts"],
    tests: [
      "test/coordinator/api/stream.test.ts",
      "test/runtime/net/grpc/renewed-stub.test.ts",
      "test/node/client/submit/ids.test.ts",
    ],
  },
  orm: {
    sources: ["node/enlist"],
    tests: [...new Set(Object.values(nearestToOrm).flat())],
    nearest: nearestToOrm,
    reloaded: ["node/enlist", "test/node/enlist", `${node}/enlist`, "test/support/enlist"],
  },
};

/** The only test files that a source's mutants meet; undefined: they meet all of the area's. */
export function nearestTo(source: string, area: Area | undefined): readonly string[] | undefined {
  return Object.entries(area?.nearest ?? {}).find(([start]) => source.startsWith(start))?.[1];
}

/** The pattern for the files with this ending in a folder, or the file itself. */
export function patternOf(path: string, ending: string): string {
  return /\.ts(:\d+-\d+)?$/.test(path) ? path : `${path}/**/*${ending}`;
}

/** The area of the run that has started this process. */
export const runningArea = areas[process.env["MUTATION_AREA"] ?? ""];
