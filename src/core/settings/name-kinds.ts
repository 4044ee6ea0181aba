/**
 * The kinds for names of functions, clusters and namespaces. In lists that allow patterns, `*`
 * matches any characters. Elsewhere a wildcard is rejected: taken literally it would match nothing,
 * and whatever it was meant to protect would be left open.
 */
import { asServiceName, hasWildcard, nameEntryFault } from '../base/index.ts'
import { type Kind, list, record, refine, text } from './kinds.ts'
import { type Place, quote } from './report.ts'

/** A list of names, in which `*` matches any characters. */
export function namePatterns(): ReturnType<typeof list<string, string>> {
  return list(
    refine(text(), (entry, place) => {
      const fault = nameEntryFault(entry)
      return fault === undefined ? entry : place.badValue(`${quote(entry)} ${fault}`)
    }),
  )
}

/** A list of topic patterns, in which `*` matches one word and `#` matches any number of words. */
export function topicPatterns(): ReturnType<typeof list<string, string>> {
  const isWhole = (word: string) => word === '*' || word === '#' || !hasWildcard(word)
  return list(
    refine(text(), (entry, place) =>
      entry.split('.').every(isWhole)
        ? entry
        : place.badValue(
            `${quote(entry)} has a wildcard inside a word, but wildcards match only whole words`,
          ),
    ),
  )
}

/** A single name without wildcards. */
export function exactName(): Kind<string> {
  return refine(text(), (name, place) => (hasWildcard(name) ? refuseWildcard(name, place) : name))
}

export function serviceName(): Kind<string> {
  return refine(text(), (name, place) =>
    name === asServiceName(name)
      ? name
      : place.badValue(
          `${quote(name)} must be at most 63 letters, digits, dots, dashes and underscores`,
        ),
  )
}

/**
 * A list of namespaces, each of which includes everything below it. `bank.*` is the same as `bank`.
 * `*` is the same as an empty list, which means all namespaces.
 */
export function namespaces(): ReturnType<typeof list<string, string>> {
  const each = refine(text(), (entry, place) => {
    const name = entry.replace(/\.[*#]$/, '')
    return hasWildcard(name) && !EVERYTHING.has(name) ? refuseWildcard(entry, place) : name
  })
  return refine(list(each), (names) => (names.some((name) => EVERYTHING.has(name)) ? [] : names))
}

const EVERYTHING: ReadonlySet<string> = new Set(['*', '#'])

/** A map from cluster ids to values. Wildcards are not allowed in the ids. */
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
