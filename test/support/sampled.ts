/**
 * Returns how many generated cases to run. A plain `npm test` runs a quarter of them, and every
 * other command runs all. `npm run test:more` repeats the test files that import this module, so
 * a helper must not import it.
 */
export function sampled(count: number): number {
  return process.env.MPREG_TEST_TIER === 'quick' ? Math.ceil(count / 4) : count
}
