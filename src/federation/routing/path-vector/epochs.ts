/**
 * Epochs order a node's route messages. All messages share one sequence that starts from the clock,
 * so the messages of a restarted node are newer than those that its neighbours remember.
 */

/**
 * Returns a function that yields the next epoch.
 * @param now The current time in Unix seconds.
 */
export function createEpochs(now: number): () => number {
  // Start far below 2^53, even if the clock is wrong, so that incrementing stays exact.
  let epoch = Math.min(2 ** 52, Math.max(0, Math.floor(now * 1000)))
  return () => ++epoch
}
