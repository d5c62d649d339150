/** Go with `net/http` and pgx below `database/sql`. Its peer is dtm, whose program the variable `DTM` names. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { freePorts } from "../../../../runtime/host/process/index.ts";
import { needsCommand } from "../../harness/needs.ts";
import { stackFile, type Stack } from "../stack.ts";

const dtm = process.env["DTM"] ?? "";

export const go: Stack = {
  name: "go",
  title: "Go",
  needs: [needsCommand(["go", "version"], "install Go")],
  command: (stage) =>
    stage.once("build go", async () => {
      const program = join(stage.plan.directory, "shop");
      const build = ["go", "build", "-buildvcs=false", "-o", program, "."];
      await stage.processes.command("build-go", build, { directory: stackFile("go") });
      return [program];
    }),
  manual: { perSecond: 90 },
  peer: {
    name: "dtm",
    title: "dtm's XA",
    needs: [() => (dtm === "" ? "install dtm's server, and name its program in DTM" : null)],
    tables: ["CREATE TABLE barrier (gid text, branch text, PRIMARY KEY (gid, branch))"],
    start: async ({ plan, processes }, port) => {
      const [grpc, jsonRpc] = await freePorts(2);
      const directory = join(plan.directory, "dtm");
      mkdirSync(directory);
      // BoltDB is dtm's default store, and forces each write.
      const settings = {
        LogLevel: "warn",
        HttpPort: port,
        GrpcPort: grpc,
        JsonRpcPort: jsonRpc,
        Store: { Driver: "boltdb" },
      };
      writeFileSync(join(directory, "dtm.yml"), JSON.stringify(settings));
      return processes.program("dtm", [dtm.includes("/") ? resolve(dtm) : dtm, "-c", "dtm.yml"], [port], { directory });
    },
  },
};
