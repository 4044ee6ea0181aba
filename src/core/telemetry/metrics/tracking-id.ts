/** Tracking ids for events that do not belong to a request. */
import type { Random } from '../../base/index.ts'
import type { EventSystem } from '../../wire/index.ts'

/** Returns a new id with the prefix of `system`. Unknown systems share one prefix. */
export function systemTrackingId(random: Pick<Random, 'ulid'>, system: string): string {
  return `${PREFIXES.get(system) ?? 'sys'}-${random.ulid()}`
}

const PREFIXES: ReadonlyMap<string, string> = new Map<EventSystem, string>([
  ['rpc', 'rpc'],
  ['pubsub', 'ps'],
  ['queue', 'q'],
  ['cache', 'cache'],
  ['federation', 'fed'],
  ['transport', 'tx'],
])
