import type { Erasing } from '../client/erase.ts'
import type { Events } from '../workflows/event-api.ts'
import type { RunListing } from '../workflows/start-api.ts'

/**
 * What nodes, workers and server-side clients have in common. The type `Client` lacks `erase` and
 * `events`, because browsers have it too.
 * @example
 * const forget = (server: ServerMethods, id: string) => server.erase({ tags: { customer: id } })
 */
export interface ServerMethods<A = unknown> extends Erasing, RunListing<A> {
  /** Sends the events that start, signal and cancel runs. */
  readonly events: Events<A>
}
