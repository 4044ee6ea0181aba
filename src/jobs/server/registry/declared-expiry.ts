/**
 * A `message_ttl_seconds` that is removed from the code must stop deleting messages, while one that
 * an operator has set must outlast the next deploy. The queue tells them apart by
 * `declared_ttl_seconds`. If that is null or absent, the value in force is the declared one.
 */
import type { QueueConfig, QueueOptionChanges } from '../../wire/index.ts'

type Options = Partial<QueueConfig>

/** The value of `declared_ttl_seconds` for a declaration without expiry. */
const NONE = 0

/** Returns the options of a declaration, which end an expiry that only the previous one named. */
export function withDeclaredExpiry(declared: Options, current: QueueConfig | undefined): Options {
  if (current === undefined || isBare(declared)) return declared
  const isOverridden = (current.declared_ttl_seconds ?? null) !== null
  const { message_ttl_seconds: ttl } = declared
  if (!isOverridden) return { ...declared, message_ttl_seconds: ttl ?? null }
  return { ...declared, declared_ttl_seconds: ttl === undefined ? NONE : null }
}

/**
 * Returns the options of an update or a creation, whose expiry a declaration must not end.
 * @param current Undefined for a new queue.
 */
export function withOperatorExpiry(given: Options, current?: QueueConfig): Options {
  const { message_ttl_seconds: ttl } = given
  if (ttl === undefined) return given
  const declared = current?.declared_ttl_seconds ?? current?.message_ttl_seconds ?? NONE
  if (declared !== (ttl ?? NONE)) return { ...given, declared_ttl_seconds: declared }
  return current?.declared_ttl_seconds == null ? given : { ...given, declared_ttl_seconds: null }
}

/** Returns one declaration that has the effect of these two. */
export function bothDeclarations(earlier: Options, later: Options): Options {
  const { message_ttl_seconds: _, ...lasting } = earlier
  return isBare(later) ? earlier : { ...lasting, ...later }
}

/** Returns the changes without the queue's own note, which is not an option of its users. */
export function shownChanges(changes: QueueOptionChanges): QueueOptionChanges {
  const { declared_ttl_seconds: _, ...shown } = changes
  return shown
}

function isBare(declared: Options): boolean {
  return Object.values(declared).every((value) => value === undefined)
}
