/** Loaded before a program, it puts `Date.now` an hour forward at one SIGUSR2, and back at the next. */

const HOUR_MS = 3_600_000;
const now = Date.now.bind(Date);
let aheadMs = 0;
Date.now = () => now() + aheadMs;
process.on("SIGUSR2", () => void (aheadMs = HOUR_MS - aheadMs));
