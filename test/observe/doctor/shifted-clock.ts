/**
 * Preload this file into a process (`--import`) to shift its wall clock by SHIFTED_CLOCK_SECONDS.
 * The clock keeps running from there, so durations are not affected.
 */
const shiftMs = Number(process.env.SHIFTED_CLOCK_SECONDS ?? 0) * 1000
const rightNow = Date.now
Date.now = () => rightNow() + shiftMs
