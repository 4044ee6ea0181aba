/**
 * The seeds and sizes of the long tests that generate their cases. `SWEEP_SEED` chooses other
 * cases, and `SWEEP_SHARE` multiplies their number. `npm run test:sample` sets both.
 */
export const FIRST_SEED = Number(process.env.SWEEP_SEED ?? 1)

/** Returns how many of these cases to run, which is at least one. */
export function share(count: number): number {
  return Math.ceil(count * Number(process.env.SWEEP_SHARE ?? 1))
}

export function seeds(count: number): number[] {
  return Array.from({ length: share(count) }, (_, at) => FIRST_SEED + at)
}
