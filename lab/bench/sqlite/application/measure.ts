/** The parts `sqlite-plain`, `sqlite-orm` and `sqlite-mixed`: how an application's own requests fare beside nemcon. */

import { join } from "node:path";
import Database from "better-sqlite3";
import { connect } from "../../../../client/index.ts";
import { BenchCluster } from "../../harness/cluster.ts";
import { inTurns, SHORT_TURN_MS } from "../../harness/rounds.ts";
import type { Stage } from "../../harness/stage.ts";
import type { TurnTaker } from "../../load/turns.ts";
import type { ApplicationMeasurement } from "../measurement.ts";
import type { PostServicePlan } from "./service.ts";
import { AUTHORS, browse, noRequests, USERS, writeMixed, type RequestCounts } from "./users.ts";

interface Site {
  readonly name: ApplicationMeasurement["name"];
  readonly file: string;
  readonly port: number;
}

const SCHEMA = `PRAGMA journal_mode = WAL;
CREATE TABLE post (id INTEGER PRIMARY KEY, author INTEGER, body TEXT);
CREATE INDEX by_author ON post (author);
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${10 * AUTHORS})
INSERT INTO post (author, body) SELECT i % ${AUTHORS}, hex(zeroblob(50)) FROM n`;
/** The mixed load runs for this multiple of a measurement's time, since its rates are low. */
const MIXED_TIMES = 3;

type MeasurePart = (part: string, round: number, seconds: number) => Promise<ApplicationMeasurement[]>;

/** @param hasOrm whether both services are written with Express and Kysely */
export async function startApplication(stage: Stage, hasOrm: boolean): Promise<MeasurePart> {
  const suffix = hasOrm ? "-orm" : "";
  const create = (name: string): string => {
    const file = join(stage.directory, `${name}${suffix}.db`);
    new Database(file).exec(SCHEMA).close();
    return file;
  };
  const serve = async (name: Site["name"], plan: PostServicePlan): Promise<Site> => {
    const port = await stage.processes.worker(`site-${name}`, "sqlite-service").call<number>("serve", plan);
    return { name, file: plan.file, port };
  };
  const databases = { site: create("site"), ledger: create("ledger") };
  const cluster = await BenchCluster.start(stage, { name: `application${suffix}`, databases });
  await cluster.reach();
  const direct = await serve(`direct${suffix}`, { file: create("direct"), coordinator: null, hasOrm });
  const enlisted = await serve(`enlisted${suffix}`, { file: databases.site, coordinator: cluster.address, hasOrm });
  return (part, round, seconds) =>
    part === "sqlite-mixed"
      ? measureMixed(enlisted, cluster.address, round, MIXED_TIMES * seconds)
      : inTurns([direct, enlisted], (site) => Promise.resolve(turnsOf(site, round)), {
          round,
          seconds,
          turnMs: SHORT_TURN_MS,
          concurrency: USERS,
          warmUpMs: () => [0, 0],
        });
}

function turnsOf({ name, file, port }: Site, round: number): TurnTaker<ApplicationMeasurement> {
  const check = watchPosts(file);
  const counts = noRequests();
  let elapsedMs = 0;
  return {
    takeTurn: async ({ measureMs }) => {
      const startMs = performance.now();
      await Promise.all(Array.from({ length: USERS }, () => browse(port, startMs + measureMs, counts)));
      elapsedMs += performance.now() - startMs;
    },
    finish: async () => ({ name, round, ...ratesOf(counts, elapsedMs), violations: check(counts.written) }),
  };
}

async function measureMixed(
  site: Site,
  coordinator: string,
  round: number,
  seconds: number,
): Promise<ApplicationMeasurement[]> {
  const check = watchPosts(site.file);
  const client = connect(coordinator);
  const startMs = performance.now();
  const [plain, joined] = await writeMixed(site.port, client, seconds).finally(() => client.close());
  const elapsedMs = performance.now() - startMs;
  return [
    { name: "mixed-plain", round, ...ratesOf(plain, elapsedMs), violations: [] },
    { name: "mixed-joined", round, ...ratesOf(joined, elapsedMs), violations: check(plain.written + joined.written) },
  ];
}

function ratesOf(
  { sent, succeeded, written }: RequestCounts,
  elapsedMs: number,
): Pick<ApplicationMeasurement, "perSecond" | "succeededShare" | "compared"> {
  return { perSecond: (1_000 * succeeded) / elapsedMs, succeededShare: succeeded / sent, compared: written };
}

/** @returns what compares the posts that were acknowledged from now on with the file's new rows */
function watchPosts(file: string): (acknowledged: number) => string[] {
  const count = (): number => {
    const database = new Database(file, { readonly: true });
    try {
      return Number(database.prepare("SELECT count(*) FROM post").pluck().get());
    } finally {
      database.close();
    }
  };
  const before = count();
  return (acknowledged) => {
    const added = count() - before;
    return added === acknowledged
      ? []
      : [`${acknowledged} posts were acknowledged, and the file has ${added} new ones`];
  };
}
