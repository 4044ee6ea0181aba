/**
 * The numbers that order a node's route messages: one series for all, which starts from the clock.
 * So the messages of a restarted node are newer than those its neighbours remember.
 */

/** @param now Unix seconds */
export function createEpochs(now: number): () => number {
  // Far below 2^53 even with a wrong clock: counting up must stay exact.
  let epoch = Math.min(2 ** 52, Math.max(0, Math.floor(now * 1000)))
  return () => ++epoch
}
