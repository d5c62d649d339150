/** Public API: the timers and pauses of engines and clients. */

export { backoffMs, defaultBackoff, doubledMs, type Backoff } from "./backoff.ts";
export { betweenTries, pauseMs } from "./pace.ts";
export { LONGEST_TIMER_MS, TimerWheel, WheelTimer } from "./wheel.ts";
