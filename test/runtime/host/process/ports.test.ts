import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { expect, test } from "vitest";
import { freePorts, whyTaken } from "../../../../runtime/host/process/ports.ts";
import { firstOutput } from "../../../support/first-output.ts";

const host = "127.0.0.1";

test("free ports are all different, and none is of those that outgoing connections get", async () => {
  const ports = [...(await freePorts(5)), ...(await freePorts(5))];
  expect(new Set(ports).size).toBe(10);
  expect(Math.max(...ports)).toBeLessThan(32_768);
});

test("a taken port is passed over", async () => {
  const [port = 0] = await freePorts(1);
  const holder = createServer().listen(port + 1, host);
  await once(holder, "listening");
  expect(await whyTaken({ host, port: port + 1 })).toBe("EADDRINUSE");
  expect(await freePorts(3)).not.toContain(port + 1);
  holder.close();
});

test("a port that another process has found is passed over, though nothing listens there", async () => {
  const [last = 0] = await freePorts(1);
  // With this process id the other process begins its search at the port that this one would find next.
  const script = `
    let pid = 0;
    while (20_000 + ((pid * 61) % 12_000) !== ${last === 31_999 ? 20_000 : last + 1}) pid += 1;
    Object.defineProperty(process, "pid", { value: pid });
    const { freePorts } = await import("${new URL("../../../../runtime/host/process/ports.ts", import.meta.url).href}");
    console.log(JSON.stringify(await freePorts(3)));
    process.stdin.resume();`;
  const other = spawn(process.execPath, ["--input-type=module", "--eval", script]);
  try {
    const line = await firstOutput(other.stdout);
    const ports = [...(JSON.parse(line) as number[]), ...(await freePorts(3))];
    expect(new Set(ports).size).toBe(6);
  } finally {
    other.stdin.end();
    await once(other, "close");
  }
});
