import type { Erasing } from '../client/erase.ts'
import type { Events } from '../workflows/event-api.ts'
import type { RunListing } from '../workflows/start-api.ts'

/**
 * What nodes, workers and server-side clients have besides the members of `Node` and `Client`.
 * Applications implement those two in test doubles, so they gain no members.
 * @example
 * const forget = (node: Node & ServerMethods, id: string) => node.erase({ tags: { customer: id } })
 */
export interface ServerMethods<A = unknown> extends Erasing, RunListing<A> {
  /** Sends the events that start, signal and cancel runs. */
  events: Events<A>
}
