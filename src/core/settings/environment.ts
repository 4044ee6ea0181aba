/**
 * Reads settings from environment variables, and converts their names and string values to the
 * structure of a settings file.
 */
import { resolve } from 'node:path'
import { hiddenVariables, memberAt } from '../base/index.ts'
import { JsonTextError, parseJsonText } from '../files/index.ts'
import { editDistance, nearestName } from '../telemetry/index.ts'
import { type AnyKind, type AnySetting, checkFields, isObject } from './kinds.ts'
import { type GivenSetting, overlaid, valueOfText, withValues } from './layers.ts'
import { camelCase, Place, quote, snakeCase } from './report.ts'
import { type SettingsInput, settingFields } from './schema.ts'
import { yieldsToStorage } from './storage-structures.ts'
import { isOtherVariable, type SettingVariable, settingVariables } from './variables.ts'

/**
 * The prefix of variables that only supply a default. Container images and service units use it,
 * because a plain variable would override the user's settings file.
 */
const DEFAULTS = 'MPREG_DEFAULTS__'

/** A symbol survives spreading, and is not taken for a setting. */
const FALLBACKS = Symbol('MPREG_DEFAULTS')

export type Environment = Readonly<Record<string, string | undefined>>

/**
 * The settings that environment variables give, for a program to use as it likes: `createNode({
 * port: 7400, ...settingsFromEnvironment() })`.
 *
 * The values of `MPREG_DEFAULTS__` variables can be read from the result, but spreading it does not
 * put them over the program's own settings. `createNode` uses them where the program sets nothing.
 *
 * A variable that belongs to no setting is reported as a warning of the process.
 *
 * @throws SettingsError naming every variable with a wrong value or a misspelt name
 */
export function settingsFromEnvironment(environment: Environment = process.env): SettingsInput {
  const { defaults, given: chosen, warnings } = givenByEnvironment(environment)
  const storage = memberAt(withValues({}, chosen), 'persistence_config')
  const given = [...defaults.filter(({ path }) => !yieldsToStorage(path, storage)), ...chosen]
  const { place, value } = overlaid({ value: {}, place: new Place('file') }, given)
  const keys = [...new Set(given.map(({ path }) => camelCase(path[0] ?? '')))]
  const fields = Object.fromEntries(
    keys.map((key) => [key, settingFields[key as keyof typeof settingFields] as AnySetting]),
  )
  const settings = checkFields(fields, value as Record<string, unknown>, place)
  place.throwProblems()
  for (const warning of [...warnings, ...place.warningLines()])
    process.emitWarning(warning, 'SettingsWarning')
  const isChosen = new Set(chosen.map(({ path }) => camelCase(path[0] ?? '')))
  const fallbacks = Object.entries(settings ?? {}).filter(([key]) => !isChosen.has(key))
  for (const [key] of fallbacks) Object.defineProperty(settings, key, { enumerable: false })
  if (fallbacks.length > 0)
    Object.assign(settings as object, { [FALLBACKS]: Object.fromEntries(fallbacks) })
  return settings as SettingsInput
}

/**
 * Fills in the defaults that {@link settingsFromEnvironment} has left among a program's settings.
 */
export function withEnvironmentDefaults(input: SettingsInput): SettingsInput {
  const fallbacks = (input as { readonly [FALLBACKS]?: unknown } | null)?.[FALLBACKS]
  return fallbacks === undefined ? input : (underlay(fallbacks, input) as SettingsInput)
}

/** Tables are merged field by field, as they are for a settings file. */
function underlay(fallback: unknown, given: unknown, above: readonly string[] = []): unknown {
  if (given === undefined || given === '') return fallback
  if (!isObject(fallback) || !isObject(given)) return given
  const merged = Object.entries(fallback).flatMap(([key, value]) => {
    const path = [...above, snakeCase(key)]
    return yieldsToStorage(path, given) ? [] : [[key, underlay(value, given[key], path)]]
  })
  return { ...given, ...Object.fromEntries(merged) }
}

export interface GivenByEnvironment {
  /** The settings from variables such as `MPREG_DEFAULTS__PORT`. A settings file overrides them. */
  readonly defaults: readonly GivenSetting[]
  readonly given: readonly GivenSetting[]
  /** One line for each variable that belongs to no setting, and may be the application's own. */
  readonly warnings: readonly string[]
}

/**
 * Collects the settings from `MPREG_` variables. An empty variable counts as unset, because Compose
 * files pass on variables that the user has not set.
 */
export function givenByEnvironment(environment: Environment): GivenByEnvironment {
  const hidden = hiddenVariables(environment)
  const texts = Object.entries({ ...environment, ...hidden })
    .map(([name, text = '']) => [name, text.trim()] as const)
    .filter(
      ([name, text]) => name.startsWith('MPREG_') && text !== '' && !isOtherVariable(name, text),
    )
  const warnings = Object.keys(hidden)
    .filter((name) => !texts.some(([read]) => read === name))
    .map(
      (name) =>
        `${name}: this variable is not read, because its file begins with a byte order mark; save the file as UTF-8 without one`,
    )
  if (texts.length === 0) return { defaults: [], given: [], warnings }
  const variables = new Map(settingVariables().map((variable) => [variable.name, variable]))
  const defaults: GivenSetting[] = []
  const given: GivenSetting[] = []
  for (const [name, text] of texts) {
    const isDefault = name.startsWith(DEFAULTS)
    const plainName = isDefault ? `MPREG_${name.slice(DEFAULTS.length)}` : name
    const variable = variables.get(plainName)
    if (variable !== undefined) {
      ;(isDefault ? defaults : given).push(givenBy({ ...variable, name }, text))
      continue
    }
    // A setting that is given as JSON has no variables for its fields.
    const whole = variables.get(plainName.split('__')[0] as string)
    const nearest = whole ?? variables.get(nearestName(plainName, variables.keys()) ?? '')
    const message = `no setting has this environment variable${nearest ? `, did you mean ${nearest.name}?` : ''}`
    if (nearest !== undefined && (whole !== undefined || isMisspelling(plainName, nearest.name))) {
      const fault = { code: 'settings_unknown_key', message } as const
      given.push({ name, path: nearest.path, value: null, fault })
    } else warnings.push(`${name}: ${message}`)
  }
  return { defaults, given, warnings }
}

/**
 * Applications have `MPREG_` variables of their own, so only a name that is very close to a
 * setting's counts. Short names resemble too many others.
 */
function isMisspelling(name: string, setting: string): boolean {
  const editsMax = Math.min(2, Math.floor((setting.length - 'MPREG_'.length) / 8))
  return editDistance(name, setting, editsMax) <= editsMax
}

function givenBy({ kind, name, path }: SettingVariable, text: string): GivenSetting {
  if (text === 'null') return { name, path, value: null }
  if (kind.name === 'a boolean') {
    if (/^(?:true|false)$/.test(text)) return { name, path, value: text === 'true' }
    const message = `expected true or false, got ${quote(text)}`
    return { name, path, value: null, fault: { code: 'settings_wrong_type', message } }
  }
  // Outside a settings file, a relative path is resolved against the current directory.
  if (kind.isPath === true && !text.startsWith('~')) return { name, path, value: resolve(text) }
  if (!isJson(kind)) return { name, path, value: valueOfText(kind, text) }
  try {
    return { name, path, value: parseJsonText(text) }
  } catch (error) {
    if (!(error instanceof JsonTextError)) throw error
    const message = `expected ${kind.name} as JSON: ${error.message}`
    return { name, path, value: null, fault: { code: 'settings_syntax', message } }
  }
}

/**
 * Returns whether a variable's value is written as JSON. This applies to lists of tables, and to
 * objects whose keys the operator chooses.
 */
function isJson({ fields, isOpenObject = false }: AnyKind): boolean {
  return fields !== undefined || isOpenObject
}
