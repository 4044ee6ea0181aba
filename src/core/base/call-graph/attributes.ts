/** The attributes with which the application describes the work that it is doing. */
import { copiedText } from '../text/copied-text.ts'
import { currentScope } from './work-scope.ts'

export type AttributeValue = string | number | boolean

export const ATTRIBUTES_MAX = 16
export const ATTRIBUTE_CHARACTERS_MAX = 100

/**
 * Describes the route, function, queue handler, step or run that is running now. If some of that
 * work fails or is slow, MPREG reports the attributes that separate it from the rest.
 *
 * It never throws. It does nothing outside such work, for a value of another type, for a number
 * that is not finite, or for a 17th name. Names and texts are cut after 100 characters.
 *
 * @example setAttribute('country', order.country)
 */
export function setAttribute(name: string, value: AttributeValue | null | undefined): void {
  const scope = currentScope()
  if (scope === undefined || typeof name !== 'string' || !isAttributeValue(value)) return
  scope.attributes ??= new Map()
  const key = name.slice(0, ATTRIBUTE_CHARACTERS_MAX)
  if (scope.attributes.size < ATTRIBUTES_MAX || scope.attributes.has(key))
    scope.attributes.set(key, value)
}

export function isAttributeValue(value: unknown): value is AttributeValue {
  return typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value)
}

/** Returns the form in which a name or a value is kept and sent. */
export function boundedAttribute<T extends AttributeValue>(value: T): T {
  if (typeof value !== 'string') return value
  return copiedText(value, ATTRIBUTE_CHARACTERS_MAX).toWellFormed() as T
}
