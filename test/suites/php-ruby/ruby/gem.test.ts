/** The gem as its README describes it: installs, calls and settings. */

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { sharedPartsSite } from "../../../contract/parts.ts";
import { RESET } from "../../../contract/serial.ts";
import { expectOneEventForEachFailure } from "../../../support/frameworks/failure-event.ts";
import { sendJoined } from "../../../support/frameworks/joined.ts";
import { isFrameworkMissing, startApplication } from "../../../support/frameworks/launch.ts";
import { pageOf } from "../../../support/manual/page.ts";
import { Terminal } from "../../../support/manual/terminal.ts";

const root = fileURLToPath(new URL("../../../../", import.meta.url));
const ruby = (...args: string[]) =>
  promisify(execFile)(process.env["RUBY"] ?? "/usr/bin/ruby", ["-W0", ...args], { cwd: root });

describe.skipIf(isFrameworkMissing("rails"))("the gem", () => {
  const site = sharedPartsSite();

  test("has the project's licence", () => {
    expect(readFileSync(`${root}ruby/LICENSE`, "utf8")).toBe(readFileSync(`${root}LICENSE`, "utf8"));
  });

  test("refuses by name a Rails that lacks a method on which it relies", async () => {
    const start = `require "logger"; require "active_record"; require "./ruby/lib/nemcon/rails"
      ActiveRecord::ConnectionAdapters::AbstractAdapter.remove_method(:log); ActiveRecord::Base`;
    await expect(ruby("-e", start)).rejects.toThrow(/needs \S+AbstractAdapter#log,/);
  });

  test("installs from a clone and from a git URL, and loads itself", async () => {
    const [take, terminal] = [pageOf("ruby/README.md#install"), new Terminal()];
    const commit =
      await terminal.run(`mkdir nemcon && cp -r ${root}ruby nemcon && cd nemcon && git init --quiet && git add . &&
      git -c user.name=test -c user.email=test@example.com commit --quiet --message gem && git rev-parse HEAD && cd ..`);
    const byGit = take("git:").replace("URL", `file://${terminal.directory}/nemcon`).replace("COMMIT", commit.trim());
    for (const [name, line] of Object.entries({ byPath: take("path:"), byGit })) {
      // Without a `source`, Bundler takes Rails from this machine. The clone of the repository stays in this folder.
      await terminal.save(line, `${name}/Gemfile`);
      const printed = await terminal.run(`(cd ${name} && export HOME=$PWD GEM_HOME=$PWD/gems GEM_PATH=$(gem env path) &&
        bundle install --quiet && ruby -W0 -rbundler -e 'Bundler.require; puts "loaded #{Nemcon::VERSION}"')`);
      expect(printed).toMatch(/^loaded \d+\.\d+\.\d+$/m);
    }
  });

  test("publishes a failure once, and a listener that throws changes nothing", async () => {
    const listener = `ActiveSupport::Notifications.subscribe("request_failed.nemcon") do |event|
      Rails.logger.error("heard #{event.payload.values_at(:reason, :detail, :transaction_id).join("|")}|#{Nemcon.context}")
      raise "The listener has failed."
    end`;
    const application = await startApplication("rails", site().file, site().url, {
      files: { "config/initializers/listener.rb": listener },
    });
    onTestFinished(async () => void (await application.close()));
    await expectOneEventForEachFailure(site(), application);
  });

  test("runs the README's controller, and writes to a database that the setting names", async () => {
    const take = pageOf("ruby/README.md#calls#settings");
    const files = {
      "app/controllers/reservations_controller.rb": take("ReservationsController"),
      "config/initializers/nemcon.rb": take("independent_databases"),
      "config/initializers/route.rb": `Rails.application.routes.prepend { post "/reserve" => "reservations#create" }`,
    };
    const application = await startApplication("rails", site().file, site().url, { files });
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
