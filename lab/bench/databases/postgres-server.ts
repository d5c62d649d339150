/** Starts the PostgreSQL that is installed on this machine, with its data in a temporary folder. */

import { execFile, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve as absolute } from "node:path";
import { promisify } from "node:util";

/** PostgreSQL does not run as root. */
const NOBODY = 65_534;
const user = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : {};

/** The folder with PostgreSQL's programs; null: it is not installed. Debian keeps them off the PATH. */
export function postgresPrograms(): string | null {
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), ...globSync("/usr/lib/postgresql/*/bin")];
  return folders.find((folder) => ["initdb", "postgres"].every((name) => existsSync(join(folder, name)))) ?? null;
}

export class PostgresProcess {
  readonly url: string;
  readonly directory: string;
  private readonly programs: string;
  private readonly port: number;
  private child: ChildProcess | null = null;

  /** @param programs from `postgresPrograms` @param parent the folder in which its own is made */
  constructor(programs: string, port: number, parent = tmpdir()) {
    this.directory = mkdtempSync(join(absolute(parent), "nemcon-postgres-"));
    this.programs = programs;
    this.port = port;
    this.url = `postgres://postgres@127.0.0.1:${port}/postgres`;
    if ("uid" in user) chownSync(this.directory, NOBODY, NOBODY);
  }

  get pid(): number {
    return this.child?.pid ?? 0;
  }

  /** Fills the data folder, unless it has data. */
  async initialize(): Promise<void> {
    const { directory, programs } = this;
    if (existsSync(join(directory, "PG_VERSION"))) return;
    await promisify(execFile)(
      join(programs, "initdb"),
      ["-D", directory, "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"],
      { ...user, cwd: directory },
    );
  }

  /** Resolves when the server accepts connections. */
  async start(settings: Readonly<Record<string, string | number | null>> = {}): Promise<void> {
    const { directory, programs, port } = this;
    await this.initialize();
    const all = {
      port,
      listen_addresses: "127.0.0.1",
      unix_socket_directories: "",
      max_prepared_transactions: 1024,
      max_connections: 500,
      ...settings,
    };
    // A setting that is null is left to the server's files.
    const flags = Object.entries(all).flatMap(([name, value]) => (value === null ? [] : [`--${name}=${value}`]));
    const args = ["-D", directory, ...flags];
    const child = (this.child = spawn(join(programs, "postgres"), args, {
      ...user,
      cwd: directory,
      stdio: ["ignore", "ignore", "pipe"],
    }));
    let said = "";
    await new Promise<void>((resolve, reject) => {
      child.stderr.setEncoding("utf8").on("data", (text: string) => {
        said = said.slice(-2_000) + text;
        if (/ready to accept (read-only )?connections/.test(said)) resolve();
      });
      child.once("error", reject).once("close", () => {
        if (this.child === child) this.child = null;
        reject(new Error(`PostgreSQL did not start: ${said}`));
      });
    });
  }

  /** Resolves when all of the server's processes have ended. SIGQUIT ends them at once, without a checkpoint. */
  async stop(signal: NodeJS.Signals = "SIGQUIT"): Promise<void> {
    const { child } = this;
    if (child === null) return;
    child.kill(signal);
    await once(child, "close");
  }

  async close(): Promise<void> {
    await this.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
