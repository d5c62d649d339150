/** Public API: an application as an external database. */

export { HttpApplication } from "./resource.ts";
