/** Compares the arguments of two requests, at a cost that does not depend on their size. */

const VALUES_MAX = 200

/** Values that are too large to compare count as different, unless they are the same object. */
export function isSameData(first: unknown, second: unknown): boolean {
  const pairs: (readonly [unknown, unknown])[] = [[first, second]]
  for (const [a, b] of pairs) {
    if (Object.is(a, b)) continue
    if (!isPlain(a) || !isPlain(b) || Array.isArray(a) !== Array.isArray(b)) return false
    if (Array.isArray(a) && a.length > VALUES_MAX) return false
    const keys = Object.keys(a)
    if (pairs.length + keys.length > VALUES_MAX || keys.length !== Object.keys(b).length)
      return false
    for (const key of keys) pairs.push([a[key], b[key]])
  }
  return true
}

function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype
}
