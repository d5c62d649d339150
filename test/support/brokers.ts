/** Real brokers that listen on the loopback interface, and end with the test: Debian's RabbitMQ, and Kafka from Maven. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { globSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { delimiter, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { onTestFinished } from "vitest";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { installed, runIn, type CommandLine } from "./orms.ts";
import { supportPackages } from "./queues.ts";

export interface Broker {
  readonly address: string;
  start(): Promise<void>;
  /** By SIGKILL. */
  kill(): Promise<void>;
}

/** The packages are only unpacked, since installing them would start a broker on all interfaces. */
const UNPACK = `(xargs apt-get download < rabbitmq.txt || (apt-get update && xargs apt-get download < rabbitmq.txt)) &&
  for each in *.deb; do dpkg -x "$each" . && rm "$each" || exit; done`;

export async function startRabbitMq(directory: string): Promise<Broker> {
  const programs = await installed("rabbitmq", ["rabbitmq.txt"], ["sh", "-c", UNPACK], supportPackages);
  const erlang = join(programs, "usr/lib/erlang");
  const [port = 0, mapperPort = 0, nodePort = 0] = await freePorts(3);
  const [runtime = ""] = globSync(join(erlang, "erts-*/bin"));
  mkdirSync(directory);
  // Debian's script erl has a fixed path. It only sets four variables, and runs erlexec.
  symlinkSync(join(runtime, "erlexec"), join(directory, "erl"));
  const environment = {
    PATH: [directory, process.env["PATH"]].join(delimiter),
    HOME: directory,
    ROOTDIR: erlang,
    BINDIR: runtime,
    EMU: "beam",
    PROGNAME: "erl",
    ERL_EPMD_ADDRESS: "127.0.0.1",
    ERL_EPMD_PORT: String(mapperPort),
    ERL_CRASH_DUMP_SECONDS: "0",
    // Erlang's schedulers spin by default while they wait.
    ERL_FLAGS:
      "+S 1 +sbwt none +sbwtdcpu none +sbwtdio none -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
    // With this the broker replaces its start script, so a signal reaches the broker itself.
    RUNNING_UNDER_SYSTEMD: "true",
    RABBITMQ_SCHEDULER_BIND_TYPE: "u",
    RABBITMQ_NODENAME: "rabbit@localhost",
    RABBITMQ_NODE_IP_ADDRESS: "127.0.0.1",
    RABBITMQ_NODE_PORT: String(port),
    RABBITMQ_DIST_PORT: String(nodePort),
    RABBITMQ_MNESIA_BASE: directory,
    RABBITMQ_LOG_BASE: directory,
    RABBITMQ_CONFIG_FILE: join(directory, "rabbitmq"),
    RABBITMQ_CONF_ENV_FILE: join(directory, "environment"),
    RABBITMQ_ENABLED_PLUGINS_FILE: join(directory, "plugins"),
  };
  const [server = ""] = globSync(join(programs, "usr/lib/rabbitmq/lib/*/sbin/rabbitmq-server"));
  await startListener([join(runtime, "epmd")], mapperPort, environment);
  return startListener([server], port, environment);
}

export async function startKafka(directory: string): Promise<Broker> {
  const install = ["mvn", "--batch-mode", "--quiet", "dependency:copy-dependencies"] as const;
  const jars = join(await installed("kafka", ["pom.xml"], install, supportPackages), "target", "dependency", "*");
  const java = ["java", "-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars] as const;
  const [port = 0, controllerPort = 0] = await freePorts(2);
  const file = join(directory, "server.properties");
  mkdirSync(directory);
  writeFileSync(
    file,
    `process.roles=broker,controller
    node.id=1
    listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}
    controller.listener.names=CONTROLLER
    controller.quorum.voters=1@127.0.0.1:${controllerPort}
    log.dirs=${join(directory, "data")}
    log.cleaner.dedupe.buffer.size=4194304
    num.partitions=8
    offsets.topic.num.partitions=1
    offsets.topic.replication.factor=1
    group.initial.rebalance.delay.ms=0
    broker.heartbeat.interval.ms=500
    broker.session.timeout.ms=4000`,
  );
  await runIn(directory, [...java, "kafka.tools.StorageTool", "format", "-t", "nemcon-test-cluster-0A", "-c", file]);
  return startListener([...java, "kafka.Kafka", file], port);
}

async function startListener([program, ...args]: CommandLine, port: number, environment = {}): Promise<Broker> {
  let child: ChildProcess | null = null;
  const kill = async (): Promise<void> => {
    if (child?.kill("SIGKILL") === true) await once(child, "exit");
  };
  const start = async (): Promise<void> => {
    let said = "";
    const own = spawn(program, args, { env: { ...process.env, ...environment } });
    child = own.once("exit", () => (child = null));
    for (const output of [own.stdout, own.stderr])
      output.setEncoding("utf8").on("data", (text: string) => (said = said.slice(-4_000) + text));
    while (!(await isListening(port))) {
      if (child !== own) throw new Error(`${program} has ended: ${said}`);
      await delay(100);
    }
  };
  onTestFinished(kill);
  await start();
  return { address: `127.0.0.1:${port}`, start, kill };
}

function isListening(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  return once(socket, "connect")
    .then(Boolean, () => false)
    .finally(() => socket.destroy());
}
