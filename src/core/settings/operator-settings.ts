/**
 * Resolves the settings of a node that an operator starts. Options override the environment, which
 * overrides the file, which overrides the defaults.
 */
import { memberAt } from '../base/index.ts'
import { type Environment, givenByEnvironment } from './environment.ts'
import { isObject } from './kinds.ts'
import { type GivenSetting, overlaid, withValues } from './layers.ts'
import { readSettingsFile } from './load.ts'
import { optionDefaults } from './options.ts'
import { placePaths } from './relative-paths.ts'
import { Place } from './report.ts'
import { type ResolvedSettings, type ResolveOptions, resolveGiven } from './resolve.ts'
import { type SettingOrigin, type ShownSetting, shownSettings } from './shown-settings.ts'
import { yieldsToStorage } from './storage-structures.ts'

export interface OperatorInput {
  readonly options?: readonly GivenSetting[]
  readonly environment?: Environment
  readonly file?: string
}

export interface OperatorSettings extends ResolvedSettings {
  /**
   * The settings that came from options or variables, named as in a file. The file cannot override
   * them.
   */
  readonly givenApart: ReadonlySet<string>
  readonly originOf: SettingOrigin
  /** Returns every setting that a file can contain, with the source of its value. */
  show(): readonly ShownSetting[]
  /** Reloads the settings file. It is undefined if there is no such file. */
  readonly again: ReadAgain | undefined
}

export interface ReadAgain {
  readonly file: string
  /**
   * Resolves the settings again from the current content of the file.
   * @throws {SettingsError} If any are invalid. The error lists every problem and its location.
   */
  read(): OperatorSettings
}

/**
 * Reads and validates the settings from options, the environment and a file.
 * @throws {SettingsError} If any are invalid. The error lists every problem and its location.
 */
export function operatorSettings(
  input: OperatorInput,
  resolve: ResolveOptions = {},
): OperatorSettings {
  const { environment = {}, file, options = [] } = input
  const variables = givenByEnvironment(environment)
  const base =
    file === undefined
      ? { value: optionDefaults(), place: new Place('file') }
      : readSettingsFile(file)
  const given = [...variables.given, ...options]
  const storage = memberAt(withValues(base.value, given), 'persistence_config')
  const defaults = variables.defaults.filter(
    ({ path }) =>
      (file === undefined || !isGiven(base.value, path)) && !yieldsToStorage(path, storage),
  )
  const { place, value } = overlaid(base, [...defaults, ...given])
  const resolved = resolveGiven(value, place, resolve, file)
  const { settings, warnings } = file === undefined ? resolved : placePaths(resolved, file)

  function originOf(path: readonly string[]): string | null {
    if (memberAt(value, ...path) === undefined) return null
    const { givenBy, line } = path.reduce((at, key) => at.field(key), place).origin
    return givenBy ?? (line === undefined ? null : `${file}, line ${line}`)
  }

  return {
    settings,
    warnings: [...variables.warnings, ...warnings],
    givenApart: new Set(given.map(({ path }) => path[0] ?? '')),
    originOf,
    show: () => shownSettings(settings, originOf),
    again: file === undefined ? undefined : { file, read: () => operatorSettings(input, resolve) },
  }
}

/**
 * Returns whether a document sets the path, or has a value that rules it out, such as null in place
 * of a table.
 */
function isGiven(document: unknown, [key = '', ...rest]: readonly string[]): boolean {
  if (!isObject(document)) return document !== undefined
  return key in document && (rest.length === 0 || isGiven(document[key], rest))
}
