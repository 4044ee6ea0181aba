/**
 * Names longer than this get no suggestion: the work grows with the square of the length, and names
 * may come from a peer.
 */
const NAME_CHARACTERS_MAX = 200

/**
 * Returns the known name that is closest to `name`, for "Did you mean …?" suggestions.
 *
 * It uses the Levenshtein distance, in which an insertion, deletion or substitution costs 1. A name
 * that differs by more than a third of the longer name would only confuse and is not suggested. A
 * hundred thousand names take about twenty milliseconds, because most are ruled out after a few
 * characters.
 * @param mayBeNamed Returns whether a name may be suggested. It is called only for close matches.
 */
export function nearestName(
  name: string,
  known: Iterable<string>,
  mayBeNamed = (_candidate: string): boolean => true,
): string | undefined {
  if (name.length > NAME_CHARACTERS_MAX) return undefined
  const lowered = name.toLowerCase()
  let nearest: string | undefined
  let nearestDistance = Number.POSITIVE_INFINITY
  for (const candidate of known) {
    if (candidate.length > NAME_CHARACTERS_MAX) continue
    const loweredCandidate = candidate.toLowerCase()
    const tolerated = Math.min(
      Math.ceil(Math.max(name.length, candidate.length) / 3),
      nearestDistance - 1,
    )
    // The distance is at least the difference in length.
    if (Math.abs(lowered.length - loweredCandidate.length) > tolerated) continue
    const distance = editDistance(lowered, loweredCandidate, tolerated)
    if (distance <= tolerated && mayBeNamed(candidate)) {
      nearest = candidate
      nearestDistance = distance
    }
  }
  return nearest
}

/**
 * Returns a suffix for a "there is no such …" message, or an empty string if no known name is
 * close.
 */
export function didYouMean(name: string, known: Iterable<string>): string {
  const nearest = nearestName(name, known)
  return nearest === undefined ? '' : `; did you mean '${nearest}'?`
}

/**
 * Computes the Levenshtein distance in UTF-16 units, one matrix row at a time.
 * @param limit The computation stops as soon as the distance is certain to exceed this, and returns
 *   some number above it.
 */
export function editDistance(a: string, b: string, limit = Number.POSITIVE_INFINITY): number {
  let start = 0
  let endA = a.length
  let endB = b.length
  // A common prefix and suffix add nothing to the distance.
  while (start < endA && start < endB && a.charCodeAt(start) === b.charCodeAt(start)) start++
  while (endA > start && endB > start && a.charCodeAt(endA - 1) === b.charCodeAt(endB - 1)) {
    endA--
    endB--
  }
  const width = endB - start
  const row: number[] = []
  for (let column = 0; column <= width; column++) row.push(column)
  for (let i = start; i < endA; i++) {
    let above = row[0] as number
    let lowest = above + 1
    row[0] = lowest
    for (let column = 1; column <= width; column++) {
      const substituted = above + (a.charCodeAt(i) === b.charCodeAt(start + column - 1) ? 0 : 1)
      above = row[column] as number
      const cost = Math.min(substituted, above + 1, (row[column - 1] as number) + 1)
      row[column] = cost
      if (cost < lowest) lowest = cost
    }
    if (lowest > limit) return lowest
  }
  return row[width] as number
}
