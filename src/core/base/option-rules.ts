/**
 * Validates the options that an application passes. An unset variable or a misspelt option name
 * takes a minute to fix if it is rejected immediately. If a default were silently used instead, the
 * mistake would only show in production.
 */
import { maskCredentials } from './text/mask-credentials.ts'

export interface OptionRule {
  readonly holds: (value: unknown) => boolean
  /** A description of the valid values, which follows "must be" in the error message. */
  readonly wanted: string
  /** Names the wrong part of an invalid value. The result follows "got" in the error message. */
  readonly got?: (value: unknown) => string | undefined
}

export type OptionRules<T> = { readonly [K in keyof Required<T>]: OptionRule }

const NAMES_MAX = 20
/** Options whose value is not shown even if it has the wrong type. */
const SECRET_OPTION = /token|apiKey|password|secret|^tls$|^headers$/i

/**
 * Returns an error message for the first option that is unknown or has an invalid value, or
 * undefined if all options are valid. Options set to `undefined` are ignored.
 * @param where What the options are for. The message uses it in phrases such as "the options of …".
 */
export function optionProblem(
  where: string,
  given: unknown,
  rules: Readonly<Record<string, OptionRule>>,
): string | undefined {
  if (typeof given !== 'object' || given === null)
    return `the options of ${where} must be an object, got ${shown(given, true)}`
  for (const name in given) {
    const value = (given as Readonly<Record<string, unknown>>)[name]
    if (value === undefined) continue
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined
    if (rule === undefined)
      return `${where} has no option '${name}'; there are ${Object.keys(rules).slice(0, NAMES_MAX).join(', ')}`
    if (!rule.holds(value))
      return `option '${name}' of ${where} must be ${rule.wanted}, got ${rule.got?.(value) ?? shown(value, SECRET_OPTION.test(name))}`
  }
  return undefined
}

/** Objects are named by their class only: a pool or a client holds its password. */
function shown(value: unknown, isSecret: boolean): string {
  if (typeof value === 'function') return 'a function'
  if (Array.isArray(value)) return value.length === 0 ? 'an empty list' : 'a list'
  if (typeof value === 'object' && value !== null) {
    const name: unknown = Object.getPrototypeOf(value)?.constructor?.name
    return name && name !== 'Object' ? `an instance of ${name}` : 'an object'
  }
  if (isSecret && value) return `a ${typeof value}`
  return typeof value === 'string'
    ? JSON.stringify(maskCredentials(value).slice(0, 100))
    : String(value)
}
