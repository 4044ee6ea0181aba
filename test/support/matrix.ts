/**
 * Chooses the cases of a matrix of releases, frameworks or runtimes. CI runs only the newest of
 * each. `npm run test:release` repeats the test files that import this module with all cases, so a
 * helper must not import it.
 */
import { hasWholeMatrices, isTested } from '../releases/releases.ts'

export { hasWholeMatrices, isTested }

/** Returns those of the releases that this run tests. */
export function tested(...versions: string[]): string[] {
  return versions.filter(isTested)
}
