/**
 * The command-line options of `mpreg server start`, as far as they are settings. Declared with the
 * settings, printed and parsed here.
 */
import { listedNames } from '../base/index.ts'
import type { AnyKind, Fields } from './kinds.ts'
import { type GivenSetting, valueOfText, withValue } from './layers.ts'
import { camelCase, type SettingsError, snakeCase } from './report.ts'
import { settingFields } from './schema.ts'
import { settingVariables } from './variables.ts'

export interface StartOption {
  /** As the command-line library wants it: `--port <number>`, `--monitoring`, `--no-monitoring`. */
  readonly flags: string
  /** The key under which a command-line library hands over the value: `advertisedUrl`. */
  readonly attribute: string
  readonly help: string
  /** Text of the default; undefined where there is none to show. */
  readonly default: string | undefined
  readonly repeatable: boolean
  readonly choices: readonly string[] | undefined
}

interface Declared {
  readonly option: StartOption
  /** Where the value goes in the settings: `['persistence_config', 'mode']`. */
  readonly path: readonly string[]
  readonly kind: AnyKind
  /**
   * Value of the option when it is not given, where that differs from the setting's own default.
   */
  readonly flagDefault: string | undefined
}

/**
 * All options in the order of the settings; a switch that is on by default comes with its `--no-`
 * form.
 */
export function serverStartOptions(): readonly StartOption[] {
  return declared(settingFields, []).map(({ option }) => option)
}

/**
 * The settings that parsed options stand for. `values`: by attribute, texts for options with a
 * value (a list of them for a repeatable one), booleans for switches; missing where the option was
 * not given. Texts of numeric settings become numbers when they are numbers.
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
 * What options stand for where nothing was given, as far as it differs from the default of the
 * setting.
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

/** What is wrong with options: each problem with the option that it is about. */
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
 * What sets a setting that has no option, or one of another name.
 * @param option such as `--log-level`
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

/** Of an option that may be repeated, each word may be several: `--resource cpu,gpu`. */
function withoutCommas(value: unknown): unknown {
  return Array.isArray(value) ? value.flatMap((word) => listedNames(String(word))) : value
}

function shownDefault(value: unknown): string | undefined {
  return typeof value === 'string' || typeof value === 'number' ? String(value) : undefined
}
