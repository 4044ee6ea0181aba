/** Lists the entries that a node holds in memory. */
import { type Env, inTimeSlices, matchesTopicGlob } from '../../../core/base/index.ts'
import type { Copies } from '../copies/copies.ts'
import { ageSeconds, secondsLeft } from '../copies/copy.ts'
import { loadedValue } from '../loading/freshness.ts'

/** An entry as it is listed for clients. */
export interface HeldEntry {
  readonly key: string
  readonly access_count: number
  readonly size_bytes: number
  readonly age_seconds: number
  /** The remaining time to live in seconds, or null if the entry does not expire. */
  readonly ttl_remaining: number | null
}

/**
 * Lists the matching entries in no particular order. An entry that is removed and stored again
 * during the listing may be missing or appear twice.
 * @param namespace The namespace to list, or an empty string for all namespaces.
 * @param pattern A pattern for identifiers, in which `*` and `#` are wildcards.
 */
export async function heldEntries(
  env: Pick<Env, 'clock' | 'timers'>,
  copies: Pick<Copies, 'held'>,
  namespace: string,
  pattern: string,
): Promise<HeldEntry[]> {
  const entries: HeldEntry[] = []
  const { clock } = env
  await inTimeSlices(env, copies.held(), ([text, { accesses, copy }]) => {
    const { key } = copy
    const value = loadedValue(copy)
    if (value === undefined || (namespace !== '' && key.namespace !== namespace)) return
    if (pattern !== '*' && !matchesTopicGlob(pattern, key.identifier)) return
    entries.push({
      key: text,
      access_count: accesses,
      size_bytes: value.text.length,
      age_seconds: ageSeconds(copy, clock),
      ttl_remaining: secondsLeft(copy, clock),
    })
  })
  return entries
}
