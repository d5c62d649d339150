/** The newest Rails and Laravel that the distribution has, which `.ci/newest` unpacks beside the installed ones. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { serversFolder } from "./conda.ts";
import { inCi } from "./counts.ts";

const folder = join(serversFolder, "newest");

export const isNewestMissing = !inCi && !existsSync(join(folder, "bin"));

/** The variables by which test/support/frameworks/launch.ts chooses them. */
export const NEWEST = {
  RUBY: process.env["RUBY"] ?? join(folder, "bin/ruby"),
  PHP: join(folder, "bin/php"),
  PHP_FPM: join(folder, "bin/php-fpm"),
  LARAVEL_AUTOLOAD: join(folder, "root/usr/share/php/Illuminate/autoload.php"),
};
