/**
 * Whether patterns of topics cover another pattern: whether every topic that it matches is matched
 * by one of them.
 */

/**
 * Steps after which the answer is "no": about a millisecond. Only patterns made for it come near.
 */
const STEPS_MAX = 500

/**
 * Both sides are read as automata over the segments of a topic, as the trie matches them: `*` is
 * one segment, `#` any number. Of all segments that no pattern names, one stands for the others.
 * The pattern is covered if no topic leads it to its end and all the others elsewhere.
 */
export function coversPattern(allowed: readonly string[], pattern: string): boolean {
  const covers = allowed.map(segmentsOf)
  const wanted = segmentsOf(pattern)
  const seen = new Set<string>()
  const starts = covers.map((_, of) => ({ of, at: 0 }))
  const open: [number, readonly Place[]][] = [[0, settled(starts, covers)]]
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
    open.push([isRun ? at : at + 1, settled(next, covers)])
  }
  return true
}

/** How far a topic has come in one of the patterns. */
interface Place {
  readonly of: number
  readonly at: number
}

function segmentsOf(pattern: string): readonly string[] {
  return pattern === '' ? [] : pattern.split('.')
}

/** @param literal undefined: a segment that no pattern names */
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

/** All places that are reached without a further segment, each once and in order. */
function settled(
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
