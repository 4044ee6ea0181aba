/**
 * Individual settings from command-line options or environment variables, which override those of a
 * settings document.
 */
import type { SettingsText } from './document.ts'
import { type AnyKind, isObject } from './kinds.ts'
import type { GiverOf, SettingsProblem } from './report.ts'

export interface GivenSetting {
  /** The name of the option or variable, such as `--port` or `MPREG_PORT`. */
  readonly name: string
  /** The path of the setting as written in a file, such as `['persistence_config', 'mode']`. */
  readonly path: readonly string[]
  readonly value: unknown
  /** The parse error, if the text could not be converted to a value. */
  readonly fault?: Pick<SettingsProblem, 'code' | 'message'>
}

/**
 * Applies individual settings on top of a document. If a setting is given twice, the later value
 * wins.
 */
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
  return { place: here, value: withValues(value, given) }
}

/** Returns a copy of a document's value with the settings in it. */
export function withValues(value: unknown, given: readonly GivenSetting[]): unknown {
  return given.reduce<unknown>((whole, one) => withValue(whole, one.path, one.value), value)
}

/**
 * Converts numeric text to a number if the setting is numeric. Anything else is left unchanged for
 * validation, which reports what was expected.
 */
export function valueOfText({ name }: AnyKind, text: unknown): unknown {
  const isNumeric = /^an? (integer|number)/.test(name)
  return isNumeric && typeof text === 'string' && /^-?\d+(\.\d+)?$/.test(text.trim())
    ? Number(text)
    : text
}

/**
 * Returns a copy of `whole` with `value` set at the path. Any non-table value along the path is
 * replaced by a table.
 */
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
