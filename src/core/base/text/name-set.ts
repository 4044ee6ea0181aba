/**
 * Name lists used in access rules, for functions, clusters, tenants and tags.
 *
 * `*` matches any sequence of characters, including dots, so that an entry never covers less than
 * it appears to. Examples are `queue_*`, `bank.*`, `*.admin`, and `*` for everything. `#`, the
 * other topic wildcard, means the same as `*` here.
 */
import { matchesRuns } from '../topics/topic-glob.ts'

/** The part of the `Set` interface that access checks need. A `Set` of names implements it. */
export interface NameSet {
  readonly size: number
  has(name: string): boolean
}

/**
 * Builds a set from a list of names and patterns. A test costs one look-up for all plain names,
 * plus one comparison per pattern.
 */
export function nameSet(entries: Iterable<string>): NameSet {
  const names = new Set<string>()
  const patterns: string[] = []
  for (const entry of entries) {
    names.add(entry)
    if (hasWildcard(entry)) patterns.push(entry)
  }
  if (patterns.length === 0) return names
  return {
    size: names.size,
    has: (name) => names.has(name) || patterns.some((pattern) => matchesRuns(pattern, name)),
  }
}

/**
 * Returns whether any entry matches `name`, without building a set. Use it for short lists that are
 * seldom checked.
 */
export function coversName(entries: readonly string[], name: string): boolean {
  return (
    entries.includes(name) ||
    entries.some((entry) => hasWildcard(entry) && matchesRuns(entry, name))
  )
}

export function hasWildcard(entry: string): boolean {
  return entry.includes('*') || entry.includes('#')
}

/**
 * Special characters of other pattern languages. They would be literals here, so an entry that uses
 * them would never match.
 */
const FOREIGN_WILDCARDS = /[?[\]{}^$|\\]/

/**
 * Explains why an entry cannot mean what its author intended, or returns undefined if the entry is
 * fine. The explanation is worded to follow the entry in an error message.
 */
export function nameEntryFault(entry: string): string | undefined {
  const sign = FOREIGN_WILDCARDS.exec(entry)?.[0]
  return sign === undefined
    ? undefined
    : `has "${sign}", which would match only itself: the one wildcard is "*", for any characters`
}
