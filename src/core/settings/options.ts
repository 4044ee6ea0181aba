/**
 * The options of `mpreg server start` that correspond to settings. They are declared with the
 * settings, and listed and parsed here.
 */
import { listedNames } from '../base/index.ts'
import type { AnyKind, Fields } from './kinds.ts'
import { type GivenSetting, valueOfText, withValue } from './layers.ts'
import { camelCase, type SettingsError, snakeCase } from './report.ts'
import { settingFields } from './schema.ts'
import { settingVariables } from './variables.ts'

export interface StartOption {
  /**
   * The flags in Commander's notation, such as `--port <number>`, `--monitoring` or
   * `--no-monitoring`.
   */
  readonly flags: string
  /** The key under which the command-line parser returns the value, such as `advertisedUrl`. */
  readonly attribute: string
  readonly help: string
  /** The default as text, or undefined if there is none to show. */
  readonly default: string | undefined
  readonly repeatable: boolean
  readonly choices: readonly string[] | undefined
}

interface Declared {
  readonly option: StartOption
  /** The path of the setting, such as `['persistence_config', 'mode']`. */
  readonly path: readonly string[]
  readonly kind: AnyKind
  /**
   * The value to use if the option is not given. It is set only if it differs from the setting's
   * own default.
   */
  readonly flagDefault: string | undefined
}

/**
 * Returns all options in the order of the settings. A switch that is on by default also gets a
 * `--no-` form.
 */
export function serverStartOptions(): readonly StartOption[] {
  return declared(settingFields, []).map(({ option }) => option)
}

/**
 * Converts parsed options to settings. Numeric text becomes a number if the setting is numeric.
 * @param values The option values by attribute: a string for an option with a value, a list of
 *   strings for a repeatable one, and a boolean for a switch. Options that were not given are
 *   absent.
 */
export function givenByOptions(values: Readonly<Record<string, unknown>>): readonly GivenSetting[] {
  return declared(settingFields, []).flatMap(({ option, path, kind }) => {
    const value = values[option.attribute]
    const isMeant =
      value !== undefined &&
      (typeof value !== 'boolean' || option.flags.startsWith('--no-') === !value)
    return isMeant
      ? [{ name: nameOf(option), path, value: withoutCommas(valueOfText(kind, value)) }]
      : []
  })
}

/**
 * Returns a settings document with the option defaults that differ from the settings' own defaults.
 */
export function optionDefaults(): unknown {
  const differing = declared(settingFields, []).filter(
    ({ flagDefault }) => flagDefault !== undefined,
  )
  return differing.reduce<unknown>(
    (document, { flagDefault, path }) => withValue(document, path, flagDefault),
    {},
  )
}

/** Formats each problem of an error, prefixed with the option or variable that caused it. */
export function problemsOfOptions({ problems }: SettingsError): string[] {
  const named = declared(settingFields, []).map(
    ({ option, path }) => [path.join('.'), nameOf(option)] as const,
  )
  const optionOf = new Map(named.reverse())
  return problems.map(({ givenBy, key, message }) => {
    const isOfVariable = givenBy !== undefined && !givenBy.startsWith('--')
    return `${isOfVariable ? givenBy : (optionOf.get(key.replace(/\[\d+\]$/, '')) ?? key)}: ${message}`
  })
}

/**
 * For an unknown option that matches the name of a setting, returns advice on how to set that
 * setting instead.
 * @param option The option that the user typed, such as `--log-level`.
 */
export function adviceOnOption(option: string): string | undefined {
  const key = option
    .replace(/^--(?:no-)?/, '')
    .replace(/=.*$/s, '')
    .replaceAll('-', '_')
  const setting = settingVariables().find(({ path }) => path.join('_') === key)
  return setting && `Set ${setting.name}, or ${setting.path.join('.')} in a settings file.`
}

function nameOf({ flags }: StartOption): string {
  return flags.split(' ', 1)[0] ?? flags
}

function declared(fields: Fields, above: readonly string[]): Declared[] {
  return Object.entries(fields).flatMap(
    ([key, { kind, flag, flagDefault, help, default: value }]) => {
      const path = [...above, snakeCase(key)]
      if (flag === undefined) return declared(kind.fields ?? {}, path)
      const [name = flag] = flag.split(' ')
      const shared = {
        attribute: camelCase(name.slice(2).replaceAll('-', '_')),
        help,
        default: flagDefault ?? shownDefault(value),
        repeatable: kind.repeatable ?? false,
        choices: kind.choices,
      }
      const flags = value === true ? [flag, `--no-${name.slice(2)}`] : [flag]
      return flags.map((each) => ({ option: { flags: each, ...shared }, path, kind, flagDefault }))
    },
  )
}

/** Splits the comma-separated values of a repeatable option, as in `--resource cpu,gpu`. */
function withoutCommas(value: unknown): unknown {
  return Array.isArray(value) ? value.flatMap((word) => listedNames(String(word))) : value
}

function shownDefault(value: unknown): string | undefined {
  return typeof value === 'string' || typeof value === 'number' ? String(value) : undefined
}
