/** Public API: the timers of engines and clients. */

export { CommitGroups } from "./commit-groups.ts";
export { TimerWheel, WheelTimer } from "./wheel.ts";
