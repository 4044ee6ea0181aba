/** The conditions that an awaited message or value must meet. */
import { canonicalJson, parseJson } from '../../core/wire/index.ts'

const SHOWN_MAX = 60

/**
 * Describes the first condition that a value fails, by its path and the value found there, as in
 * `order.id 16`. Returns undefined if the value meets all conditions.
 * @param where The expected values, keyed by their paths in the value.
 */
export function shortcoming(
  valueText: string,
  where: Readonly<Record<string, unknown>>,
): string | undefined {
  const conditions = Object.entries(where)
  if (conditions.length === 0) return undefined
  const value = parseJson(valueText)
  for (const [path, wanted] of conditions) {
    const found = at(value, path.split('.'))
    const text = canonicalJson(found ?? null)
    if (text !== canonicalJson(wanted))
      return `${path} ${text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text}`
  }
  return undefined
}

function at(value: unknown, path: readonly string[]): unknown {
  let found = value
  for (const step of path) {
    if (typeof found !== 'object' || found === null || !Object.hasOwn(found, step)) return undefined
    found = (found as Readonly<Record<string, unknown>>)[step]
  }
  return found
}

/**
 * Describes the conditions as a suffix such as ` with order.id 17`. Returns an empty string if
 * there are none.
 */
export function conditionsText(where: Readonly<Record<string, unknown>>): string {
  const list = Object.entries(where).map(([path, wanted]) => `${path} ${canonicalJson(wanted)}`)
  return list.length === 0 ? '' : ` with ${list.join(', ')}`
}
