/**
 * What stands outside the table `mpreg` of a settings file. Other programs may share the file. But
 * a setting that slipped out of the table would have no effect, and without its `auth_tokens` a
 * node is open to everyone: so whatever may be one is refused.
 */
import { printable } from '../base/index.ts'
import { editDistance } from '../telemetry/index.ts'
import { type Fields, isObject } from './kinds.ts'
import { type Place, snakeCase } from './report.ts'

export function checkOutsideTable(
  document: Readonly<Record<string, unknown>>,
  place: Place,
  settings: Fields,
): void {
  const others: string[] = []
  for (const [key, value] of Object.entries(document)) {
    // Editors look there for the form of a JSON file.
    if (key === 'mpreg' || key === '$schema') continue
    const at = place.field(key)
    const setting = settingMeant(key, settings)
    if (setting !== undefined) refuse(at, setting)
    else if (isNear(spelled(key), 'mpreg')) at.problem('settings_unknown_key', UNKNOWN_TABLE)
    else {
      others.push(key)
      if (isObject(value)) refuseGuards(value, at, settings)
    }
  }
  if (others.length > 0)
    place.warn(
      `not read, because they stand outside the table mpreg: ${others.map((key) => printable(key)).join(', ')}`,
    )
}

/**
 * In the table of another program, only settings that guard a node are taken for misplaced ones.
 */
function refuseGuards(
  table: Readonly<Record<string, unknown>>,
  place: Place,
  settings: Fields,
): void {
  for (const key of Object.keys(table)) {
    const guard = guards(settings).find((name) => spelled(name) === spelled(key))
    if (guard !== undefined) refuse(place.field(key), guard)
  }
}

const UNKNOWN_TABLE = 'unknown table, did you mean "mpreg"?'

/**
 * The key of the table that was to be `mpreg`, in a file without that; it is reported as a problem.
 */
export function misspeltTable(
  document: Readonly<Record<string, unknown>>,
  place: Place,
  settings: Fields,
): string | undefined {
  const misspelt = Object.keys(document).find(
    (key) =>
      isObject(document[key]) &&
      settingMeant(key, settings) === undefined &&
      editDistance(spelled(key), 'mpreg', SLIPS) <= SLIPS,
  )
  if (misspelt !== undefined) place.field(misspelt).problem('settings_unknown_key', UNKNOWN_TABLE)
  return misspelt
}

function refuse(place: Place, setting: string): undefined {
  return place.problem(
    'settings_unknown_key',
    `has no effect outside the table mpreg: write it there, as "${setting}"`,
  )
}

/**
 * The setting that a key equals or resembles; of those that guard the node the last word is enough,
 * such as `tokens`.
 */
function settingMeant(key: string, settings: Fields): string | undefined {
  const given = spelled(key)
  const names = Object.keys(settings).map(snakeCase)
  return (
    names.find((name) => spelled(name) === given) ??
    names.find((name) => isNear(given, spelled(name))) ??
    guards(settings).find((name) => given.length >= SHORT && spelled(name).endsWith(given))
  )
}

/** Settings that hold secrets. */
function guards(settings: Fields): readonly string[] {
  return Object.keys(settings)
    .filter((key) => settings[key]?.kind.secret === true)
    .map(snakeCase)
}

/** As others write it: `auth-tokens`, `AuthTokens`. */
function spelled(key: string): string {
  return key.toLowerCase().replace(/[^a-z0-9]/g, '')
}

/**
 * Two letters that changed places are two. Where no table is `mpreg`, an unknown one is a mistake
 * in any case.
 */
const SLIPS = 2
/** Words of this length are near many others. */
const SHORT = 4

function isNear(given: string, name: string): boolean {
  const tolerated = Math.floor(Math.max(given.length, name.length) / SHORT)
  return (
    Math.abs(given.length - name.length) <= tolerated &&
    editDistance(given, name, tolerated) <= tolerated
  )
}
