/** The machine's Laravel with its query builder and the facade `Http`, under the workers of PHP's own server. */

import { needsCommand } from "../../harness/needs.ts";
import { stackFile, type Stack } from "../stack.ts";

const HAS_LARAVEL =
  "require getenv('LARAVEL_AUTOLOAD') ?: 'Illuminate/autoload.php'; exit(extension_loaded('pdo_pgsql') ? 0 : 1);";

export const laravel: Stack = {
  name: "laravel",
  title: "Laravel",
  needs: [
    needsCommand(
      ["php", "-r", HAS_LARAVEL],
      "install PHP with pdo_pgsql, and name the autoload.php of a Laravel with Guzzle in LARAVEL_AUTOLOAD",
    ),
  ],
  command: (_stage, { port }) =>
    [
      ["env", "PHP_CLI_SERVER_WORKERS=16", "php", "-q", "-d", "error_log=/dev/stderr"],
      // These are the settings of production, in which no file is compiled twice.
      ["-d", "opcache.enable_cli=1", "-d", "opcache.validate_timestamps=0"],
      ["-S", `127.0.0.1:${port}`, stackFile("laravel", "shop.php")],
    ].flat(),
};
