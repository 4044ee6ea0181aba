/** How consumers and workflow workers treat a node that has lost its storage. */
import { thrownClassOf } from '../../core/wire/browser.ts'

/** After this many failures, a back-off has reached one second. */
const FAILURES_MAX = 3

/** Returns whether the node has answered that it cannot use its database or disk. */
export function isStorageFailure(error: unknown): boolean {
  return thrownClassOf(error) === 'StorageError'
}

/**
 * Returns the number of failures from which a back-off is computed. A node that has only lost its
 * storage is asked again within a second, so that work goes on as soon as the storage is back.
 */
export function countedFailures(error: unknown, failures: number): number {
  return isStorageFailure(error) ? Math.min(failures, FAILURES_MAX) : failures
}
