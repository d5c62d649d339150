/** The program of service/, with the contract's puppet in it. */

import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startPuppet, type Puppet } from "../../contract/puppet.ts";
import { shared } from "../../support/shared.ts";
import { buildWithModule } from "../../support/stacks/go/build.ts";

/** The names under which pgx and lib/pq register. */
export const DRIVERS = ["pgx", "postgres"] as const;
type Driver = (typeof DRIVERS)[number] | "pgxpool" | "mysql";

/** Builds the program once for a file's tests. @returns what starts it */
export function sharedService() {
  const built = shared("go-service", async () => {
    const directory = mkdtempSync(join(tmpdir(), "nemcon-go-"));
    cpSync(new URL("service/", import.meta.url), directory, { recursive: true });
    cpSync(new URL("./puppet.go", import.meta.url), join(directory, "puppet.go"));
    return {
      directory,
      command: await buildWithModule(directory),
      close: () => rmSync(directory, { recursive: true }),
    };
  });
  return (driver: Driver, url: string, { poolSize = 0 } = {}): Promise<Puppet> => {
    const address = driver === "mysql" ? url : `${url}${url.includes("?") ? "&" : "?"}sslmode=disable`;
    return startPuppet([...built().command, driver, address, String(poolSize)], built().directory);
  };
}
