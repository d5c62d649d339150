/**
 * Starts the applications with the packages for Rails and Laravel, on Debian's frameworks. The variables RUBY, PHP, PHP_FPM and
 * LARAVEL_AUTOLOAD choose other versions. An application keeps `service.log` in its working folder.
 *
 * `GET /health` names the versions, and `POST /PORT` is the contract's puppet. In Rails, `POST /upload` logs its `file`
 * after the commit. Any other request has the JSON body `{"steps": […]}`, and answers with `answers`, one for each step,
 * and a random `run`. A step is SQL, or one of:
 *
 * | step                              | what it does                                                         |
 * | --------------------------------- | -------------------------------------------------------------------- |
 * | BEGIN, COMMIT, ROLLBACK           | a local transaction, by the framework                                |
 * | TRY step                          | catches the step's error                                             |
 * | CALL URL JSON                     | posts by the framework's client, and returns `status` and `body`     |
 * | PUT URL JSON                      | is like CALL, with the method PUT                                    |
 * | REFUSE TEXT                       | sets rollback-only, and redirects to `/shop` with this message       |
 * | REJECT TEXT                       | throws what the framework renders as such a redirect                 |
 * | ESCAPE                            | throws what renders itself, or `exceptions_app`, as a redirect       |
 * | EMPTY CART, RENEW                 | empties the session's cart, or gives the session a new id            |
 * | DIE PATH                          | if the file exists, deletes it and kills the handler's process       |
 * | WAIT PATH                         | waits until the file exists                                          |
 * | STREAM step                       | answers with a streamed response, whose body is the step's answer    |
 * | STATUS N, RAISE, SLEEP MS         | sets the response's status, throws, or waits                         |
 * | ANSWER JSON                       | answers with this body, and the status 200                           |
 * | SAVE ID FREE                      | reads and writes a row of `stock` by a model                         |
 * | SEND N                            | inserts a message for the topic `events` into `outbox`               |
 * | LOG TEXT, MAIL TEXT               | writes to the log, at once or as a mail's subject                    |
 * | JOB, AFTER COMMIT, ON ABORT step  | runs the step in a job, or after the decision                        |
 * | OUTSIDE step                      | runs the step outside the transaction                                |
 * | EVAL CODE                         | runs Ruby or PHP, and returns its `value`                            |
 * | OTHER SQL, CACHE SQL              | uses another database                                                |
 * | STRAY, OPEN, RECONNECT, RETURN    | one rollback or one begin too many; reopens or gives up a connection |
 * | THREAD, POOL, UNKNOWN step        | Rails: in a new thread, a pool's, or one from before the request     |
 * | LATE step                         | Rails: in a new thread, after the response                           |
 * | DUMP                              | Rails: returns the text of schema.rb                                 |
 * | EXEC                              | Rails: replaces the process, as a restart of Puma does               |
 * | FIBER step                        | Rails: in a new fiber                                                |
 * | READ URL                          | Rails: begins to read a response in a block, and leaves that early   |
 * | DENY                              | Rails: throws `:warden`, which a middleware answers by a redirect    |
 * | HOOK, JOBS step                   | Rails from 7.2: `after_all_transactions_commit`, `perform_all_later` |
 * | RETRY, UNIQUE, TERMINATING step   | Laravel: in three attempts, a unique job, or after the response      |
 * | HANDLED step                      | after the package's middleware, before the response                  |
 * | APPEND TEXT                       | Laravel: adds to the response's body after the middleware            |
 * | TERMINABLE step                   | Laravel's shop: in a route's terminable middleware                   |
 *
 * With the header `Open-Before`, a local transaction begins before the request reaches the package.
 *
 * A shop has a session, whose store the variable SESSIONS chooses: `server` (the default), `database` or `cookie`.
 * `GET /shop/add` puts an item into the cart. `GET /shop` shows the cart's size, the flash message, and a form that posts
 * `steps` to `/orders/shop`. In Laravel, `/orders/shop/blocking` also locks the session.
 *
 * Laravel's `POST /orders/limited` allows three requests, and counts them in the default connection if LIMITER is
 * `database`. PERSISTENT makes that connection persistent. CACHE_DATABASE gives the connection `cache` the same database.
 *
 * On MySQL, ISOLATION is the connection's level, such as `read committed`. Rails also takes SQL_MODE, and further
 * settings of database.yml as JSON in CONNECTION. WORKERS is the number of PHP's processes.
 * With OCTANE, one process of PHP serves all requests.
 */

import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { startPuppet, type Puppet } from "../../contract/puppet.ts";
import { inCi } from "../counts.ts";
import type { CommandLine } from "../orms.ts";

export const FRAMEWORKS = ["rails", "laravel"] as const;
export type Framework = (typeof FRAMEWORKS)[number];

const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url));

/** From CI on, a test fails without its packages. */
export function isFrameworkMissing(framework: Framework): boolean {
  const isInstalled =
    framework === "rails"
      ? existsSync("/usr/bin/puma") && existsSync("/usr/bin/rails")
      : existsSync("/usr/share/php/Illuminate") && readdirSync("/usr/sbin").some((name) => name.startsWith("php-fpm"));
  return !inCi && !isInstalled;
}

/**
 * The command, as for `nemcon sidecar -- …`. Run it in a folder of its own. It prints its port once it listens.
 *
 * @param database the absolute path of a SQLite file, or a URL of PostgreSQL or MySQL
 */
export function commandOf(framework: Framework, database: string, port = 0, env = process.env): CommandLine {
  if (framework === "rails") return [env["RUBY"] ?? "/usr/bin/ruby", "-W0", pathOf("rails.rb"), database, String(port)];
  return env["OCTANE"] === undefined
    ? [process.execPath, pathOf("php-fpm.ts"), database, String(port)]
    : ["sh", "-c", 'DATABASE=$1 FOLDER=$PWD exec "${PHP:-php}" "$0"', pathOf("laravel.php"), database];
}

/**
 * Defines `create_project NAME` for a shell. It stands in for `composer create-project laravel/laravel NAME`, which would
 * ask a registry, and makes a small project on Debian's Laravel.
 */
export const CREATE_LARAVEL_PROJECT = `export COMPOSER_ALLOW_SUPERUSER=1 COMPOSER_HOME=$PWD/.composer
create_project() {
  cp -r "${pathOf("laravel-project")}" $1 && mkdir $1/{app,bootstrap/cache,database,public,routes} &&
    touch $1/{.env,routes/web.php} && command composer --working-dir=$1 install --quiet
}`;

export interface Application extends Puppet {
  readonly folder: string;
  log(): string;
}

export interface Additions {
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Files for the application's folder. Rails loads them as usual, and Laravel those in `config/` and `routes/`. */
  readonly files?: Readonly<Record<string, string>>;
}

/** @param sidecar what the application gets as NEMCON_URL */
export async function startApplication(
  framework: Framework,
  database: string,
  sidecar?: string,
  { env, files = {} }: Additions = {},
): Promise<Application> {
  const folder = mkdtempSync(join(tmpdir(), `nemcon-${framework}-`));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  const command = commandOf(framework, database, 0, { ...process.env, ...env });
  const puppet = await startPuppet(command, folder, { NEMCON_URL: sidecar, ...env }).catch((error: unknown) => {
    rmSync(folder, { recursive: true });
    throw error;
  });
  return {
    origin: puppet.origin,
    folder,
    log: () => readFileSync(join(folder, "service.log"), { encoding: "utf8", flag: "a+" }),
    close: () => puppet.close().finally(() => rmSync(folder, { recursive: true, maxRetries: 5 })),
  };
}
