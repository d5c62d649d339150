/** A coordinator as a server. */

export { prepareCoordinator, serveCoordinator, type RunningCoordinator } from "./server.ts";
