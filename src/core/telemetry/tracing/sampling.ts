/**
 * Random sampling, in which each piece of work is selected independently with the same probability.
 * The gaps between selections are geometrically distributed, so a random number is needed only once
 * per selection and not for every piece of work.
 */
import type { Random } from '../../base/index.ts'

/** @param ratio The sampling probability, from 0 to 1. */
export function createSampling(random: Pick<Random, 'next'>, ratio: number): () => boolean {
  if (ratio >= 1) return () => true
  if (ratio <= 0) return () => false
  const scale = 1 / Math.log1p(-ratio)
  // 1 - next() is never 0.
  const draw = (): number => Math.floor(Math.log(1 - random.next()) * scale)
  let toSkip = draw()
  return () => {
    if (toSkip-- > 0) return false
    toSkip = draw()
    return true
  }
}
