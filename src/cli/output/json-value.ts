/**
 * Reading JSON of unknown shape: a body comes from another process, maybe of another version, so
 * nothing in it is certain.
 */

import { isObject, type JsonObject, listedNames, memberAt } from '../../base/index.ts'

/** The value if it is an object, else an empty one. */
export function objectAt(value: unknown, ...path: readonly string[]): JsonObject {
  const found = memberAt(value, ...path)
  return isObject(found) ? found : {}
}

/** The value if it is a list, else an empty one. */
export function listAt(value: unknown, ...path: readonly string[]): readonly unknown[] {
  const found = memberAt(value, ...path)
  return Array.isArray(found) ? found : []
}

export function textAt(value: unknown, ...path: readonly string[]): string | undefined {
  const found = memberAt(value, ...path)
  return typeof found === 'string' ? found : undefined
}

/** A list of texts, or one text with commas between them; undefined for anything else. */
export function namesAt(value: unknown, ...path: readonly string[]): readonly string[] | undefined {
  const found = memberAt(value, ...path)
  if (typeof found === 'string') return listedNames(found)
  return Array.isArray(found) && found.every((name) => typeof name === 'string') ? found : undefined
}

export function numberAt(value: unknown, ...path: readonly string[]): number | undefined {
  const found = memberAt(value, ...path)
  return typeof found === 'number' ? found : undefined
}
