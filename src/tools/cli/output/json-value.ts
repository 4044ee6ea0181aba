/**
 * Accessors for JSON of unknown shape. A response body comes from another process, possibly of
 * another version, so no field can be relied on.
 */

import { isObject, type JsonObject, listedNames, memberAt } from '../../../core/base/index.ts'

/** Returns the value at `path` if it is an object, and an empty object otherwise. */
export function objectAt(value: unknown, ...path: readonly string[]): JsonObject {
  const found = memberAt(value, ...path)
  return isObject(found) ? found : {}
}

/** Returns the value at `path` if it is an array, and an empty array otherwise. */
export function listAt(value: unknown, ...path: readonly string[]): readonly unknown[] {
  const found = memberAt(value, ...path)
  return Array.isArray(found) ? found : []
}

export function textAt(value: unknown, ...path: readonly string[]): string | undefined {
  const found = memberAt(value, ...path)
  return typeof found === 'string' ? found : undefined
}

/**
 * Returns the names at `path`, which may be an array of strings or a comma-separated string.
 * Returns undefined for any other value.
 */
export function namesAt(value: unknown, ...path: readonly string[]): readonly string[] | undefined {
  const found = memberAt(value, ...path)
  if (typeof found === 'string') return listedNames(found)
  return Array.isArray(found) && found.every((name) => typeof name === 'string') ? found : undefined
}

export function numberAt(value: unknown, ...path: readonly string[]): number | undefined {
  const found = memberAt(value, ...path)
  return typeof found === 'number' ? found : undefined
}
