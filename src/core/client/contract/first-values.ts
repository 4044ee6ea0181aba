/**
 * Returns what a schema has made of a stored value now, with what it made of it the first time in
 * its place. A random default therefore stays the same, and a field that a later schema has given a
 * default is added. An instance of a class is taken from `now`, because `first` has lost its class.
 */
export function withFirstValues(now: unknown, first: unknown): unknown {
  if (Array.isArray(now) && Array.isArray(first))
    return first.map((one, at) => withFirstValues(now[at], one))
  if (isPlainObject(now) && isPlainObject(first)) {
    const kept = Object.entries(first).map(([key, one]) => [
      key,
      Object.hasOwn(now, key) ? withFirstValues(now[key], one) : one,
    ])
    return { ...now, ...Object.fromEntries(kept) }
  }
  const isInstance = typeof now === 'object' && now !== null && !(now instanceof Date)
  return isInstance || first === undefined ? now : first
}

function isPlainObject(value: unknown): value is Record<string, unknown> {
  return (
    typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
  )
}
