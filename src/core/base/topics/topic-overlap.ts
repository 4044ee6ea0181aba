/** Returns whether at least one topic matches both patterns. */
export function patternsOverlap(first: string, second: string): boolean {
  const a = first.split('.')
  const b = second.split('.')
  const visited = new Set<number>()

  /** Returns whether the rest of both patterns, from these segments on, has a common match. */
  function overlapFrom(i: number, j: number): boolean {
    const place = i * (b.length + 1) + j
    if (i > a.length || j > b.length || visited.has(place)) return false
    visited.add(place)
    if (i === a.length && j === b.length) return true
    // A `#` either ends here, or absorbs the next segment of the other pattern.
    if (a[i] === '#' || b[j] === '#') return overlapFrom(i + 1, j) || overlapFrom(i, j + 1)
    return (a[i] === '*' || b[j] === '*' || a[i] === b[j]) && overlapFrom(i + 1, j + 1)
  }
  return overlapFrom(0, 0)
}
