/** `nemcon certificates`: who gets one, and what it says. */

import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ownerOf } from "../../runtime/net/index.ts";
import { freshDirectory, nemcon } from "./nemcon.ts";

test("a renewal for a cluster's file also renews its callers, and names each host once", async ({ onTestFinished }) => {
  const directory = freshDirectory(onTestFinished);
  const config = join(directory, "cluster.yaml");
  writeFileSync(config, 'tls: certs\nmachines: { m1: { address: "[fd00::1]:7410" } }\n');
  const certificates = async (...args: readonly string[]): Promise<unknown> => {
    const { stdout } = await nemcon(["certificates", "--config", config, "--json", ...args]);
    return JSON.parse(stdout);
  };
  expect(await certificates("--callers", "shop", "--renew")).toMatchObject({ made: ["m1", "shop"] });
  expect(await certificates("--callers", "shop")).toMatchObject({ made: [], kept: ["m1", "shop"] });
  expect(await certificates("--renew")).toMatchObject({ made: ["m1", "shop"], kept: [] });
  expect(await certificates("--callers", "anna", "--renew")).toMatchObject({ made: ["m1", "anna"] });

  const { subjectAltName = "" } = new X509Certificate(readFileSync(join(directory, "certs/m1.pem")));
  const hosts = subjectAltName.split(", ");
  expect(hosts).toEqual([...new Set(hosts)]);
});

test("a certificate names its role, and keeps it when it is renewed", async ({ onTestFinished }) => {
  const directory = freshDirectory(onTestFinished);
  const config = join(directory, "cluster.yaml");
  const machines = "{ m1: { address: 10.0.0.1:7410 }, m2: { address: 10.0.0.2:7410, participants: { stock: s.db } } }";
  writeFileSync(config, `tls: .\ncoordinators: [m1]\nmachines: ${machines}\n`);
  const run = (...args: readonly string[]) => nemcon(["certificates", "--directory", directory, "--json", ...args]);
  const roles = () =>
    ["c1", "p1", "a1", "m1", "m2"].map((name) =>
      ownerOf(new X509Certificate(readFileSync(join(directory, `${name}.pem`))).toLegacyObject()),
    );
  await run("--nodes", "p1");
  const lists = ["--config", config, "--coordinators", "c1", "--participants", "p1@p1.example", "--acceptors", "a1"];
  await run(...lists);
  const made = roles();
  expect(made).toEqual([
    "the coordinator c1",
    "the participant p1",
    "the acceptor a1",
    "m1 or coordinator-m1",
    "the participant stock",
  ]);
  expect(JSON.parse((await run(...lists)).stdout)).toMatchObject({ made: [] });
  await run("--renew");
  expect(roles()).toEqual(made);
  expect(await run("--participants", "c1", "--acceptors", "c1")).toMatchObject({ code: 64 });
});

test("a strict client accepts the certificates, also if its clock is half an hour slow", async ({ onTestFinished }) => {
  const cwd = freshDirectory(onTestFinished);
  const slow = String(Math.floor(Date.now() / 1_000) - 30 * 60);
  await nemcon(["certificates", "--directory", cwd, "--nodes", "p1", "--callers", "shop"]);
  // Python's default context sets this flag of OpenSSL.
  const strictly = ["verify", "-x509_strict", "-attime", slow, "-CAfile", "authority.pem", "p1.pem", "shop.pem"];
  expect(execFileSync("openssl", strictly, { cwd, encoding: "utf8" })).toBe("p1.pem: OK\nshop.pem: OK\n");
});
