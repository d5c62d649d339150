/** Serves laravel.php by php-fpm, behind a front that speaks FastCGI: `php-fpm.ts DATABASE PORT`. It prints its port. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";

const RECORDS = { begin: 1, params: 4, stdin: 5, stdout: 6 };
const RESPONDER = Buffer.from([0, 1, 0, 0, 0, 0, 0, 0]);
const RECORD_BYTES = 65_535;
const [database, port] = process.argv.slice(2);
const socketFile = resolve(`fpm-${process.pid}.sock`);

/** The records of a stream, without the empty one that ends it. */
function recordsOf(type: number, content: Buffer): Buffer[] {
  const own = content.subarray(0, RECORD_BYTES);
  const rest = content.length > RECORD_BYTES ? recordsOf(type, content.subarray(RECORD_BYTES)) : [];
  return [Buffer.from([1, type, 0, 1, own.length >> 8, own.length & 255, 0, 0]), own, ...rest];
}

function paramsOf({ method = "", url = "", headers }: IncomingMessage, body: Buffer): Buffer {
  const params = {
    ...Object.fromEntries(
      Object.entries(headers).map(([name, value]) => [
        `HTTP_${name.toUpperCase().replaceAll("-", "_")}`,
        String(value),
      ]),
    ),
    SCRIPT_FILENAME: fileURLToPath(new URL("laravel.php", import.meta.url)),
    SCRIPT_NAME: "/laravel.php",
    SERVER_PROTOCOL: "HTTP/1.1",
    REQUEST_METHOD: method,
    REQUEST_URI: url,
    QUERY_STRING: url.split("?")[1] ?? "",
    CONTENT_TYPE: headers["content-type"] ?? "",
    CONTENT_LENGTH: String(body.length),
  };
  const pairs = Object.entries(params).map(([name, value]) => {
    const lengths = Buffer.alloc(8);
    lengths.writeUInt32BE(2 ** 31 + name.length);
    lengths.writeUInt32BE(2 ** 31 + value.length, 4);
    return Buffer.concat([lengths, Buffer.from(name + value, "latin1")]);
  });
  return Buffer.concat(pairs);
}

async function forward(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const body = await buffer(request);
  const streamOf = (type: number, content: Buffer) => [
    ...(content.length > 0 ? recordsOf(type, content) : []),
    ...recordsOf(type, Buffer.alloc(0)),
  ];
  const socket = connect(socketFile);
  const params = streamOf(RECORDS.params, paramsOf(request, body));
  socket.write(Buffer.concat([...recordsOf(RECORDS.begin, RESPONDER), ...params, ...streamOf(RECORDS.stdin, body)]));
  let output = "";
  for (let rest = await buffer(socket); rest.length > 0; rest = rest.subarray(8 + rest.readUInt16BE(4) + rest[6]!))
    if (rest[1] === RECORDS.stdout) output += rest.toString("latin1", 8, 8 + rest.readUInt16BE(4));
  const [, head = "", content = ""] = /^(.*?)\r\n\r\n(.*)$/s.exec(output)!;
  for (const [, name = "", value = ""] of head.matchAll(/^(.*?): (.*)$/gm))
    if (name === "Status") response.statusCode = Number.parseInt(value);
    else response.appendHeader(name, value);
  response.end(content, "latin1");
}

for (const file of ["other.db", "cache.db"]) writeFileSync(file, "", { flag: "a" });
rmSync(socketFile, { force: true });
const settings = [
  `[global]\nerror_log = ${resolve("fpm.log")}\n[shop]\nlisten = ${socketFile}`,
  `pm = static\npm.max_children = ${process.env["WORKERS"] ?? 16}\nclear_env = no\ncatch_workers_output = yes`,
];
writeFileSync("fpm.conf", settings.join("\n"));
const program =
  process.env["PHP_FPM"] ?? `/usr/sbin/${readdirSync("/usr/sbin").find((name) => name.startsWith("php-fpm"))}`;
// The pipe closes however this process ends, and the shell then ends the workers.
const script = `trap '' INT TERM; (trap - INT TERM; exec "$0" -F -R -y "$PWD/fpm.conf") & read _; kill $!`;
spawn("sh", ["-c", script, program], {
  env: { ...process.env, DATABASE: database, FOLDER: process.cwd() },
  stdio: ["pipe", "ignore", "inherit"],
});
for (let tries = 0; !existsSync(socketFile); tries++) {
  if (tries === 6_000) throw new Error(`${program} has not started.`);
  await delay(10);
}
const server = createServer((request, response) => void forward(request, response).catch(() => response.destroy()));
await once(server.listen(Number(port), "127.0.0.1"), "listening");
process.stdout.write(`${(server.address() as AddressInfo).port}\n`);
