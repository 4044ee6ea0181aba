/** What the roles of the benchmark `postgres` have in common, whichever library they use. */
import type { NodeVariant } from './node.ts'
import { consumers, type Handling, producer, queueFor } from './queue-load.ts'
import { roleInput, serveRole } from './role.ts'

/**
 * - `message`: it is deleted once it has been handled.
 * - `job`: its state and its result are kept, and can be read by its id.
 * - `result`: a job whose sender also waits for the result.
 */
export type Work = 'message' | 'job' | 'result'

export interface PostgresRoleInput extends NodeVariant {
  readonly library: string
  readonly side: 'producer' | 'consumer' | 'both'
  readonly work: Work
  readonly url: string
  readonly inFlight: number
}

export interface Library {
  /** Returns the function that sends one message. */
  produce(): Promise<(message: object) => Promise<unknown>>
  consume(): Handling | Promise<Handling>
}

export const INPUT = roleInput<PostgresRoleInput>()
export const QUEUE = queueFor(INPUT.inFlight)
export const CONNECTIONS = 10
/** What the handler of a job returns. */
export const RESULT = { isDone: true }

export async function serveLibrary(library: Library): Promise<void> {
  const send = INPUT.side === 'consumer' ? undefined : await library.produce()
  serveRole({
    ...(send && producer((_, message) => send(message))),
    ...(INPUT.side !== 'producer' && consumers(() => library.consume())),
  })
}
