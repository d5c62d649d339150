/** The package as its README describes it: installs, calls and settings. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, onTestFinished, test } from "vitest";
import { sharedPartsSite } from "../../../contract/parts.ts";
import { RESET } from "../../../contract/serial.ts";
import { expectOneEventForEachFailure } from "../../../support/frameworks/failure-event.ts";
import { sendJoined } from "../../../support/frameworks/joined.ts";
import { CREATE_LARAVEL_PROJECT, isFrameworkMissing, startApplication } from "../../../support/frameworks/launch.ts";
import { examplesOf, pageOf } from "../../../support/manual/page.ts";
import { Terminal } from "../../../support/manual/terminal.ts";

const root = fileURLToPath(new URL("../../../../", import.meta.url));
const read = (file: string): string => readFileSync(root + file, "utf8");
const php = (...args: string[]): string => execFileSync("php", args, { cwd: root, encoding: "utf8" });

describe.skipIf(isFrameworkMissing("laravel"))("the package for Laravel", () => {
  const site = sharedPartsSite();

  test("has the project's licence, one version, and two manifests that agree", () => {
    expect(read("php/LICENSE")).toBe(read("LICENSE"));
    const version = php("-r", String.raw`require 'php/src/Nemcon.php'; echo Nemcon\Laravel\Nemcon::VERSION;`);
    expect(JSON.parse(read("php/composer.json"))).toEqual({
      ...JSON.parse(read("composer.json").replace("php/src/", "src/")),
      version,
    });
  });

  test("refuses by name a Laravel that lacks a member on which it relies", () => {
    const start = String.raw`namespace Illuminate\Queue; require 'php/tests/autoload.php';
      if (true) { class QueueManager { protected $connections; protected function getConnector() {} } }
      try { (new \Nemcon\Laravel\ServiceProvider(null))->register(); } catch (\LogicException $error) { echo $error->getMessage(); }`;
    expect(php("-r", start)).toContain(String.raw`needs Illuminate\Queue\QueueManager::resolve,`);
  });

  test("installs from a clone and from a git URL, and is discovered", async () => {
    const [take, terminal] = [pageOf("php/README.md#install"), new Terminal()];
    const commit = await terminal.run(`${CREATE_LARAVEL_PROJECT}
      mkdir nemcon && cp -r ${root}{php,composer.json} nemcon && cd nemcon && git init --quiet --initial-branch main && git add . &&
      git -c user.name=test -c user.email=test@example.com commit --quiet --message package && git rev-parse HEAD && cd ..`);
    const byGit = take("vcs")
      .replace("URL", `file://${terminal.directory}/nemcon/.git`)
      .replace("COMMIT", commit.trim());
    const publish = examplesOf("php/README.md#settings").find((each) => each.includes("vendor:publish"));
    for (const [name, lines] of Object.entries({ byPath: take("path"), byGit })) {
      await terminal.run(`create_project ${name} && cd ${name}\n${lines}${publish}cd ..`);
      expect(await terminal.run(`cat ${name}/config/nemcon.php`)).toBe(read("php/config/nemcon.php"));
    }
  });

  test("names the context for other clients, which is none outside a transaction", async () => {
    const application = await startApplication("laravel", site().file, site().url);
    onTestFinished(async () => void (await application.close()));
    const step = String.raw`EVAL return Nemcon\Laravel\Nemcon::context();`;
    const { body } = await sendJoined(site(), application, [step, `OUTSIDE ${step}`]);
    expect(JSON.parse(body).answers).toEqual([{ value: "unproxied" }, { value: "none" }]);
  });

  test("publishes a failure once, and a listener that throws changes nothing", async () => {
    const listener = String.raw`<?php app('events')->listen(function (Nemcon\Laravel\RequestFailed $event) {
      logger("heard $event->reason|$event->detail|$event->transactionId|" . Nemcon\Laravel\Nemcon::context());
      throw new Error('The listener has failed.');
    });`;
    const application = await startApplication("laravel", site().file, site().url, {
      files: { "routes/listener.php": listener },
    });
    onTestFinished(async () => void (await application.close()));
    await expectOneEventForEachFailure(site(), application);
  });

  test("runs the README's route, and writes to a database that the setting names", async () => {
    const take = pageOf("php/README.md#calls#settings");
    take("vendor:publish"); // The test above runs it.
    const files = { "routes/web.php": take("routes/web.php"), "config/nemcon.php": take("config/nemcon.php") };
    const application = await startApplication("laravel", site().file, site().url, { files });
    onTestFinished(async () => void (await application.close()));
    site().judge.exec(RESET);
    const reserve = () => sendJoined(site(), application, [], undefined, "/reserve");
    expect(await reserve(), application.log()).toMatchObject({ outcome: "committed", status: 201 });
    await expect.poll(() => application.log()).toContain("reserved");
    expect(await reserve()).toMatchObject({ outcome: "aborted", status: 302 });
    await expect.poll(() => application.log().match(/reserved|released/g)).toEqual(["reserved", "released"]);
    expect(await sendJoined(site(), application, ["OTHER CREATE TABLE t (n)"])).toMatchObject({ outcome: "committed" });
  });
});
