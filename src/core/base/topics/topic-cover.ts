/**
 * Decides whether a list of topic patterns covers another pattern, meaning that every topic that
 * the pattern matches is also matched by a pattern in the list.
 */

/**
 * The number of steps, about a millisecond of work, after which the search gives up and answers
 * "not covered". Only deliberately crafted patterns come close.
 */
const STEPS_MAX = 500

/**
 * Returns whether `allowed` covers `pattern`. Both sides are treated as automata over the segments
 * of a topic, with the same rules as the trie: `*` matches one segment and `#` matches any number.
 * A single placeholder represents all segments that no pattern names. The pattern is covered if
 * there is no topic that it accepts and all the allowed patterns reject.
 */
export function coversPattern(allowed: readonly string[], pattern: string): boolean {
  const covers = allowed.map(segmentsOf)
  const wanted = segmentsOf(pattern)
  const seen = new Set<string>()
  const starts = covers.map((_, of) => ({ of, at: 0 }))
  const open: [number, readonly Place[]][] = [[0, epsilonClosure(starts, covers)]]
  while (open.length > 0) {
    const [at, places] = open.pop() as [number, readonly Place[]]
    const key = `${at} ${places.map((place) => `${place.of}:${place.at}`).join()}`
    if (seen.has(key)) continue
    seen.add(key)
    if (seen.size > STEPS_MAX) return false
    if (at === wanted.length) {
      if (!places.some((place) => place.at === covers[place.of]?.length)) return false
      continue
    }
    const segment = wanted[at] as string
    const isRun = segment === '#'
    if (isRun) open.push([at + 1, places])
    const literal = isRun || segment === '*' ? undefined : segment
    const next = places.flatMap((place) => after(place, literal, covers))
    open.push([isRun ? at : at + 1, epsilonClosure(next, covers)])
  }
  return true
}

/** An automaton state: position `at` within the allowed pattern that has index `of`. */
interface Place {
  readonly of: number
  readonly at: number
}

function segmentsOf(pattern: string): readonly string[] {
  return pattern === '' ? [] : pattern.split('.')
}

/**
 * Returns the states that follow `place` after one more segment.
 * @param literal The segment, or undefined for a segment that no pattern names.
 */
function after(
  place: Place,
  literal: string | undefined,
  covers: readonly (readonly string[])[],
): Place[] {
  const segment = covers[place.of]?.[place.at]
  if (segment === '#') return [place]
  return segment !== undefined && (segment === '*' || segment === literal)
    ? [{ of: place.of, at: place.at + 1 }]
    : []
}

/**
 * Returns all states that can be reached without consuming another segment (the epsilon closure),
 * sorted and without duplicates.
 */
function epsilonClosure(
  places: readonly Place[],
  covers: readonly (readonly string[])[],
): readonly Place[] {
  const all = new Map<string, Place>()
  for (const { at: start, of } of places) {
    for (let at = start; ; at++) {
      all.set(`${of}:${at}`, { of, at })
      if (covers[of]?.[at] !== '#') break
    }
  }
  return [...all.values()].sort((a, b) => a.of - b.of || a.at - b.at)
}
