/**
 * The settings of a node that an operator starts. Options win over the environment, that over the
 * file, and that over the defaults.
 */
import { memberAt } from '../base/index.ts'
import { DEFAULTS, type Environment, givenByEnvironment } from './environment.ts'
import { isObject } from './kinds.ts'
import { type GivenSetting, overlaid } from './layers.ts'
import { readSettingsFile } from './load.ts'
import { optionDefaults } from './options.ts'
import { placePaths } from './relative-paths.ts'
import { Place } from './report.ts'
import { type ResolvedSettings, type ResolveOptions, resolveGiven } from './resolve.ts'
import { type SettingOrigin, type ShownSetting, shownSettings } from './shown-settings.ts'

export interface OperatorInput {
  readonly options?: readonly GivenSetting[]
  readonly environment?: Environment
  readonly file?: string
}

export interface OperatorSettings extends ResolvedSettings {
  /**
   * Settings that options or variables gave, as a file names them: the file can not change them.
   */
  readonly givenApart: ReadonlySet<string>
  readonly originOf: SettingOrigin
  /** Every setting that a file can have, with where its value comes from. */
  show(): readonly ShownSetting[]
  /** Undefined: there is no settings file. */
  readonly again: ReadAgain | undefined
}

export interface ReadAgain {
  readonly file: string
  /**
   * The settings as the file is now.
   * @throws SettingsError naming every problem, and where it is
   */
  read(): OperatorSettings
}

/** @throws SettingsError naming every problem, and where it is */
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
  const defaults = variables.defaults.filter(
    ({ path }) => file === undefined || !isGiven(base.value, path),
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
    // A default that the file has made useless is no mistake of the user.
    warnings: [...variables.warnings, ...warnings.filter((line) => !line.startsWith(DEFAULTS))],
    givenApart: new Set(given.map(({ path }) => path[0] ?? '')),
    originOf,
    show: () => shownSettings(settings, originOf),
    again: file === undefined ? undefined : { file, read: () => operatorSettings(input, resolve) },
  }
}

/**
 * Whether a document has a value there, or one that leaves no room for it, such as null in the
 * place of a table.
 */
function isGiven(document: unknown, [key = '', ...rest]: readonly string[]): boolean {
  if (!isObject(document)) return document !== undefined
  return key in document && (rest.length === 0 || isGiven(document[key], rest))
}
