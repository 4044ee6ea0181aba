/**
 * Computes how long work that arrives at a random moment waits for the event loop. A blocked loop
 * delays only one tick of a timer, however long the block lasts, so the ticks that were skipped are
 * added (the correction for coordinated omission, as in HdrHistogram).
 */
import type { Histogram } from 'node:perf_hooks'

const SAMPLES = 100
/** Timers are only this precise. */
const PUNCTUAL_MS = 2
/** Reading a percentile is slow, so each one stands for this share of the ticks above it. */
const RANK_STEP = 0.2

/**
 * Returns evenly spaced samples of the delay in milliseconds, the longest first.
 * @param gaps The times between the ticks of a timer, in nanoseconds.
 * @param thread How long the thread ran, and waited for a processor, during those ticks.
 */
export function loopDelaysMs(
  gaps: Pick<Histogram, 'count' | 'percentile'>,
  tickMs: number,
  thread: { readonly ranMs: number; readonly waitedMs: number },
): number[] {
  const { count } = gaps
  if (count === 0) return []
  const late: number[] = []
  while (late.length < count) {
    const ticks = Math.min(count - late.length, Math.ceil(late.length * RANK_STEP) || 1)
    const rank = count - late.length - Math.floor(ticks / 2)
    const ms = gaps.percentile((100 * rank) / count) / 1e6 - tickMs
    if (ms < PUNCTUAL_MS) break
    late.push(...Array<number>(ticks).fill(ms))
  }
  const lateMs = late.reduce((sum, ms) => sum + ms, 0)
  // The wait for a processor is the machine's fault. It stretches all delays by the same factor.
  const ownShare = 1 - thread.waitedMs / Math.max(1, lateMs, thread.ranMs + thread.waitedMs)
  // Wider steps keep the list short after a process was suspended for hours.
  const spanMs = count * tickMs + lateMs
  const stepMs = Math.max(tickMs, spanMs / (10 * SAMPLES))
  const delays: number[] = []
  for (const ms of late) for (let left = ms * ownShare; left > 0; left -= stepMs) delays.push(left)
  delays.sort((a, b) => b - a)
  return Array.from(
    { length: SAMPLES },
    (_, index) => delays[Math.floor((((index + 0.5) / SAMPLES) * spanMs) / stepMs)] ?? 0,
  )
}
