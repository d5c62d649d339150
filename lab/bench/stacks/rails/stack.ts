/** The machine's Rails with Active Record and `Net::HTTP`, under Puma's threads. */

import { join } from "node:path";
import { needsCommand } from "../../harness/needs.ts";
import { packageRoot, stackFile, type Stack } from "../stack.ts";

export const rails: Stack = {
  name: "rails",
  title: "Rails",
  needs: [
    needsCommand(["ruby", "-e", "%w[rails pg puma].each { gem _1 }"], "install Ruby and the gems rails, pg and puma"),
  ],
  command: (_stage, { port }) =>
    [
      ["ruby", "-W0", "-I", join(packageRoot, "ruby", "lib"), "-r", "puma/cli", "-e", "Puma::CLI.new(ARGV).run", "--"],
      ["--environment", "production", "--threads", "32:32", "--bind", `tcp://127.0.0.1:${port}`],
      stackFile("rails", "shop.ru"),
    ].flat(),
};
