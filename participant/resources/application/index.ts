/** Public API: an application as an external database. */

export { Application } from "./resource.ts";
