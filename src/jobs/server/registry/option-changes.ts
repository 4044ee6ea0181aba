/** Works out what a declaration or an update changes in the options of a queue. */
import type { QueueConfig, QueueOptionChanges } from '../../wire/index.ts'
import { queueConfig } from '../front/config.ts'
import { shownChanges, withDeclaredExpiry } from './declared-expiry.ts'

/**
 * The pause before the first retry in a declared queue. It doubles with each retry, so the three
 * default retries outlast an outage of at least 17 seconds even with the least jitter.
 */
const DECLARED_BACKOFF_SECONDS = 5
/** These flags can be on although they are absent, so their `false` must be stored. */
const MAY_BE_ON: ReadonlySet<keyof QueueConfig> = new Set(['require_encryption', 'strict_turns'])

/**
 * Returns the options of a declaration, with back-off for a queue that has none. A declaration sets
 * only the first triggers of a workflow, and the leases of its workers decide from then on.
 */
export function withDeclaredDefaults(
  declared: Partial<QueueConfig>,
  current?: QueueConfig,
): Partial<QueueConfig> {
  const named = withDeclaredExpiry(declared, current)
  const given = current?.triggers ? { ...named, triggers: undefined } : named
  if (given.retry_backoff_seconds != null || (current?.retry_backoff_seconds ?? 0) > 0) return given
  return { ...given, retry_backoff_seconds: DECLARED_BACKOFF_SECONDS }
}

/**
 * Returns `current` with the given options applied. The others keep their values, so a release of
 * the application that does not name an option cannot reset it during a rolling deploy.
 * @throws {QueueOptionError} If a value is invalid.
 * @throws {UnknownQueueOptionError} If there is no such option.
 */
export function updatedConfig(
  name: string,
  given: Partial<QueueConfig>,
  current: QueueConfig,
): QueueConfig {
  const config = queueConfig(name, given, current)
  // `changesBetween` reports null as the earlier value of these flags, so null must undo the
  // change.
  return {
    ...config,
    ...((given.fair_share as unknown) === null && config.fair_share && { fair_share: false }),
    ...((given.strict_turns as unknown) === null &&
      config.strict_turns === false && { strict_turns: true }),
  }
}

export function changesBetween(before: QueueConfig, after: QueueConfig): QueueOptionChanges {
  const options = Object.keys(after) as (keyof QueueConfig)[]
  const changed = options.filter((option) => (before[option] ?? null) !== (after[option] ?? null))
  // An option that is off is either absent, null or false.
  const real = changed.filter(
    (option) => before[option] !== undefined || after[option] !== false || MAY_BE_ON.has(option),
  )
  return Object.fromEntries(
    real.map((option) => [option, { from: before[option] ?? null, to: after[option] }]),
  )
}

export function isUnchanged(changes: QueueOptionChanges): boolean {
  return Object.keys(changes).length === 0
}

/** Returns a text such as `max_size from 100 to 5000, max_retries from 3 to 8`. */
export function changesText(changes: QueueOptionChanges): string {
  return Object.entries(shownChanges(changes))
    .map(([option, { from, to }]) => `${option} from ${from} to ${to}`)
    .join(', ')
}
