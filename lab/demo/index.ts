/** Public API: what `nemcon dev` sets up and shows. */

export type { Left } from "./coordinator-loss.ts";
export { databasesWithoutParticipant, makeDatabases } from "./databases.ts";
export { banksOf, demonstrate, type DemoFigures, type DemoTeller, type Killed } from "./demo.ts";
export { DevPage } from "./page.ts";
export { takeProjectDirectory } from "./project-directory.ts";
