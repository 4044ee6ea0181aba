/**
 * Lists of names that protect something: functions, clusters, tenants, tags.
 *
 * `*` stands for any run of characters, dots included, so that an entry never covers less than it
 * seems to: `queue_*`, `bank.*`, `*.admin`, and `*` for everything. `#`, the other wildcard of
 * topics, means the same here.
 */
import { matchesRuns } from '../topics/topic-glob.ts'

/** The part of a set that a guard needs; a `Set` of names has it. */
export interface NameSet {
  readonly size: number
  has(name: string): boolean
}

/** The names and patterns of a list. Plain names cost one look-up, each pattern one comparison. */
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

/** The same for a short list that is seldom used. */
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
 * Signs of other pattern languages: here they would be plain characters, and the entry would never
 * match.
 */
const FOREIGN_WILDCARDS = /[?[\]{}^$|\\]/

/**
 * Why an entry can not mean what its author intended; undefined when it can. It completes a
 * sentence that begins with the entry.
 */
export function nameEntryFault(entry: string): string | undefined {
  const sign = FOREIGN_WILDCARDS.exec(entry)?.[0]
  return sign === undefined
    ? undefined
    : `has "${sign}", which would match only itself: the one wildcard is "*", for any characters`
}
