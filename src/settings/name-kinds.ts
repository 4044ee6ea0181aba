/**
 * Names of functions, clusters and namespaces in settings. Where a list may have patterns, `*`
 * stands for any characters; where it may not, one is refused: taken literally it would match
 * nothing, and what it should guard would stand open.
 */
import { hasWildcard, nameEntryFault } from '../base/index.ts'
import { type Kind, list, record, refine, text } from './kinds.ts'
import { type Place, quote } from './report.ts'

/** Names, with `*` for any characters. */
export function namePatterns(): ReturnType<typeof list<string, string>> {
  return list(
    refine(text(), (entry, place) => {
      const fault = nameEntryFault(entry)
      return fault === undefined ? entry : place.badValue(`${quote(entry)} ${fault}`)
    }),
  )
}

/** Topics, with `*` for one word and `#` for any number of them. */
export function topicPatterns(): ReturnType<typeof list<string, string>> {
  const isWhole = (word: string) => word === '*' || word === '#' || !hasWildcard(word)
  return list(
    refine(text(), (entry, place) =>
      entry.split('.').every(isWhole)
        ? entry
        : place.badValue(`${quote(entry)} has a wildcard inside a word: it stands for whole words`),
    ),
  )
}

/** One name, without patterns. */
export function exactName(): Kind<string> {
  return refine(text(), (name, place) => (hasWildcard(name) ? refuseWildcard(name, place) : name))
}

/**
 * Namespaces, each with everything below it: `bank.*` is the same as `bank`, and `*` as no list,
 * which stands for all.
 */
export function namespaces(): ReturnType<typeof list<string, string>> {
  const each = refine(text(), (entry, place) => {
    const name = entry.replace(/\.[*#]$/, '')
    return hasWildcard(name) && !EVERYTHING.has(name) ? refuseWildcard(entry, place) : name
  })
  return refine(list(each), (names) => (names.some((name) => EVERYTHING.has(name)) ? [] : names))
}

const EVERYTHING: ReadonlySet<string> = new Set(['*', '#'])

/** Values by cluster. */
export function byCluster<Value, Input>(
  value: Kind<Value, Input>,
): ReturnType<typeof record<Value, Input>> {
  return refine(record(value), (values, place) => {
    const pattern = Object.keys(values).find(hasWildcard)
    return pattern === undefined ? values : refuseWildcard(pattern, place.field(pattern))
  })
}

function refuseWildcard(name: string, place: Place): undefined {
  return place.badValue(`${quote(name)} has a wildcard, which has no meaning here: write each name`)
}
