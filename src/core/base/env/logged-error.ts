/** Code that also runs in browsers quotes errors through these. A browser's log has no forms. */
import type { LogScope } from '../env.ts'
import { describeThrown } from '../thrown.ts'

export function loggedError(log: LogScope, thrown: unknown): unknown {
  return log.errors?.copy(thrown) ?? thrown
}

export function loggedMessage(log: LogScope, thrown: unknown): string {
  return describeThrown(log.errors?.copy(thrown) ?? thrown).message
}
