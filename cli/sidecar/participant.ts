/** The participant that a sidecar runs on its application's database. Its port also has the application's API. */

import { existsSync } from "node:fs";
import Database from "better-sqlite3";
import { serveWithLocalServices, type ServeParticipantOptions } from "../../participant/server.ts";
import type { ParticipantConfig } from "../../runtime/host/config/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { Log } from "../../runtime/base/telemetry/logs/index.ts";
import { isUrl, type PartHosts } from "../../runtime/base/values/index.ts";
import type { Shell } from "../shell.ts";
import type { LocalApi, LocalPort } from "./local-api.ts";

interface OwnParticipantOptions extends LocalPort {
  readonly log: Log;
  readonly output: Shell["output"];
  readonly onFatal: (error: NemconError) => never;
}

export function serveOwnParticipant(
  config: ParticipantConfig,
  { localListen, http, grpc, proxy, log, output, onFatal }: OwnParticipantOptions,
): Promise<LocalApi> {
  const { node, database } = config;
  // An application that makes its tables at its first start would wait for ever for a participant that waits for them.
  if (!isUrl(database) && !existsSync(database)) {
    create(database);
    output.note(
      `${database} did not exist, so the sidecar creates it with only nemcon's tables. If your migration tool needs an empty database, run that tool before the sidecar (docs/use/databases.md#schema-tools).`,
    );
  }
  const partHosts: PartHosts = new Map();
  const options: ServeParticipantOptions = {
    log,
    isBesideApplication: true,
    localListen,
    partHosts,
    proxy,
    http: { ...http, partHosts },
    onNotReady: ({ message }) => output.note(`The participant ${node} is not ready: ${message}`),
    onFatal,
  };
  return serveWithLocalServices(config, options, grpc);
}

/** @throws NemconError DATABASE_UNUSABLE */
function create(file: string): void {
  try {
    new Database(file).close();
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new NemconError("DATABASE_UNUSABLE", `${file} can't be created: ${why}.`, { cause });
  }
}
