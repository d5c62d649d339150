/** Spring Boot with `JdbcTemplate` and `RestClient`. Its peer is Seata's XA mode, with a server that Maven fetches. */

import { writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { freePorts } from "../../../../runtime/host/process/index.ts";
import { needsCommand } from "../../harness/needs.ts";
import type { Stage } from "../../harness/stage.ts";
import { built, packageRoot, stackFile, type Stack } from "../stack.ts";

/** Only the first compiler runs, since the second would take the shared processors for minutes. */
const JAVA = ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
const MAVEN = ["mvn", "--batch-mode", "--quiet"];

function commonSettings({ plan }: Stage): Record<string, string> {
  return {
    "spring.main.banner-mode": "off",
    "logging.level.root": "warn",
    "server.address": "127.0.0.1",
    "server.tomcat.basedir": plan.directory,
    // Seata keeps its logs in the user's home.
    "user.home": plan.directory,
  };
}

const flagsOf = (settings: Record<string, string | number>): string[] =>
  Object.entries(settings).map(([name, value]) => `-D${name}=${value}`);

/** @returns the class path of the libraries that a folder's pom.xml lists */
async function libraries(stage: Stage, name: "nemcon" | "seata" | "seata-server"): Promise<string> {
  const copy = [...MAVEN, "dependency:copy-dependencies"];
  return join(
    await built(stage, `${name}-libraries`, stackFile("spring", name), ["pom.xml"], copy),
    "target/dependency/*",
  );
}

async function starter(stage: Stage): Promise<string> {
  const sources = ["pom.xml", "src/main/**/*.*"];
  return join(
    await built(stage, "starter", join(packageRoot, "java"), sources, [...MAVEN, "compile"]),
    "target/classes",
  );
}

export const spring: Stack = {
  name: "spring",
  title: "Spring",
  needs: [needsCommand(["mvn", "--version"], "install Maven"), needsCommand(["javac", "--version"], "install a JDK")],
  command: async (stage, { name, way, port, database }) => {
    const path = [await libraries(stage, way === "peer" ? "seata" : "nemcon")];
    if (way === "code" || way === "proxy") path.push(await starter(stage));
    const sources = [
      "Shop.java",
      ...{
        plain: [],
        proxy: [],
        code: ["nemcon/InCode.java"],
        peer: ["seata/OnSeata.java"],
        manual: ["manual/Manual.java"],
      }[way],
    ];
    const compile = ["javac", "-proc:none", "-parameters", "-cp", path.join(delimiter), "-d", ".", ...sources];
    path.push(await built(stage, `spring-${way}`, stackFile("spring"), sources, compile));
    const settings = {
      ...commonSettings(stage),
      "http.maxConnections": 64,
      "server.port": port,
      "server.tomcat.max-keep-alive-requests": -1,
      "spring.application.name": name,
      "spring.datasource.url": `jdbc:postgresql://${database.host}${database.pathname}?user=postgres&sslmode=disable`,
      "spring.datasource.hikari.maximum-pool-size": 32,
      ...(way === "peer" && {
        "seata.data-source-proxy-mode": "XA",
        "seata.service.vgroup-mapping.default_tx_group": "default",
        "seata.service.grouplist.default": "${PEER}",
      }),
    };
    return [...JAVA, ...flagsOf(settings), "-cp", path.join(delimiter), "shop.Shop"];
  },
  manual: { perSecond: 45 },
  peer: {
    name: "seata",
    title: "Seata's XA mode",
    needs: [],
    target: 1.1,
    start: async (stage, port) => {
      const [ofConsole = 0] = await freePorts(1);
      const logging = join(stage.plan.directory, "logback.xml");
      writeFileSync(
        logging,
        '<configuration><include resource="org/springframework/boot/logging/logback/base.xml"/></configuration>',
      );
      const settings = flagsOf({
        ...commonSettings(stage),
        "java.net.preferIPv4Stack": "true",
        "logging.config": logging,
        "server.port": ofConsole,
        "seata.server.service-port": port,
        "seata.store.file.dir": join(stage.plan.directory, "seata"),
        // By default Seata answers before its decision is on the disk.
        "seata.store.file.flush-disk-mode": "sync",
      });
      const opened = ["lang", "net"].map((name) => `--add-opens=java.base/java.${name}=ALL-UNNAMED`);
      const path = [...opened, "-cp", await libraries(stage, "seata-server")];
      const main = [stackFile("spring", "seata-server/OnLoopback.java"), "--port", String(port)];
      return stage.processes.program("seata", [...JAVA, ...settings, ...path, ...main], [port]);
    },
  },
};
