/** Public API: the timers and pauses of engines and clients. */

export { backoffMs, defaultBackoff, type Backoff } from "./backoff.ts";
export { betweenTries, pauseMs } from "./pace.ts";
export { TimerWheel, WheelTimer } from "./wheel.ts";
