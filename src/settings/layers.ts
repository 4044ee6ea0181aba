/**
 * Settings given one by one, as texts, by options or environment variables: they are laid over
 * those of a document.
 */
import type { SettingsText } from './document.ts'
import { type AnyKind, isObject } from './kinds.ts'
import type { GiverOf, SettingsProblem } from './report.ts'

export interface GivenSetting {
  /** The option or variable: `--port`, `MPREG_PORT`. */
  readonly name: string
  /** Where the value goes, as a file names it: `['persistence_config', 'mode']`. */
  readonly path: readonly string[]
  readonly value: unknown
  /** Why there is no value. */
  readonly fault?: Pick<SettingsProblem, 'code' | 'message'>
}

/** The later one of two for the same setting wins. */
export function overlaid(
  { place, value }: SettingsText,
  given: readonly GivenSetting[],
): SettingsText {
  if (given.length === 0 || !isObject(value)) return { place, value }
  const here = place.givenApart(giverOf(given))
  for (const { fault, path } of given) {
    if (fault !== undefined)
      path.reduce((at, key) => at.field(key), here).problem(fault.code, fault.message)
  }
  return {
    place: here,
    value: given.reduce<unknown>((whole, one) => withValue(whole, one.path, one.value), value),
  }
}

/**
 * A number where the setting is one and the text too; everything else is left to the check, which
 * says what was expected.
 */
export function valueOfText({ name }: AnyKind, text: unknown): unknown {
  const isNumeric = /^an? (integer|number)/.test(name)
  return isNumeric && typeof text === 'string' && /^-?\d+(\.\d+)?$/.test(text.trim())
    ? Number(text)
    : text
}

/** `whole` with a value at a path; what is no table on the way there is replaced by one. */
export function withValue(
  whole: unknown,
  [key, ...rest]: readonly string[],
  value: unknown,
): unknown {
  if (key === undefined) return value
  const table = isObject(whole) ? whole : {}
  return { ...table, [key]: withValue(table[key], rest, value) }
}

function giverOf(given: readonly GivenSetting[]): GiverOf {
  const names = new Map(given.map(({ name, path }) => [JSON.stringify(path), name]))
  return (path) => {
    for (let length = path.length; length > 0; length--) {
      const name = names.get(JSON.stringify(path.slice(0, length)))
      if (name === undefined) continue
      return (
        name +
        path
          .slice(length)
          .map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`))
          .join('')
      )
    }
    return undefined
  }
}
