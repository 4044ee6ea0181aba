/**
 * Checks the keys outside the `mpreg` table of a settings file. Other applications may share the
 * file, so unrelated keys are allowed. But a misplaced setting would have no effect, and a node
 * without its `auth_tokens` is open to everyone, so any key that might be a setting is rejected.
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
    // `$schema` is allowed because editors use it to find the schema of a JSON file.
    if (key === 'mpreg' || key === '$schema') continue
    const at = place.field(key)
    const setting = settingMeant(key, settings)
    if (setting !== undefined) refuse(at, setting)
    else if (isNear(normalizedKey(key), 'mpreg')) at.problem('settings_unknown_key', UNKNOWN_TABLE)
    else {
      others.push(key)
      if (isObject(value)) refuseSecretSettings(value, at, settings)
    }
  }
  if (others.length > 0)
    place.warn(
      `ignored, because they are outside the table mpreg: ${others.map((key) => printable(key)).join(', ')}`,
    )
}

/**
 * Rejects secret settings that appear in another application's table. No other keys in such a table
 * are treated as misplaced.
 */
function refuseSecretSettings(
  table: Readonly<Record<string, unknown>>,
  place: Place,
  settings: Fields,
): void {
  for (const key of Object.keys(table)) {
    const guard = secretSettingNames(settings).find(
      (name) => normalizedKey(name) === normalizedKey(key),
    )
    if (guard !== undefined) refuse(place.field(key), guard)
  }
}

const UNKNOWN_TABLE = 'unknown table, did you mean "mpreg"?'

/**
 * In a file without an `mpreg` table, finds a table whose name looks like a misspelling of it.
 * Reports it as a problem and returns its key.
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
      editDistance(normalizedKey(key), 'mpreg', TABLE_NAME_EDITS_MAX) <= TABLE_NAME_EDITS_MAX,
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
 * Returns the setting that a key equals or resembles. For secret settings, a matching suffix such
 * as `tokens` is enough.
 */
function settingMeant(key: string, settings: Fields): string | undefined {
  const given = normalizedKey(key)
  const names = Object.keys(settings).map(snakeCase)
  return (
    names.find((name) => normalizedKey(name) === given) ??
    names.find((name) => isNear(given, normalizedKey(name))) ??
    secretSettingNames(settings).find(
      (name) => given.length >= SHORT && normalizedKey(name).endsWith(given),
    )
  )
}

/** Returns the names of the settings that hold secrets. */
function secretSettingNames(settings: Fields): readonly string[] {
  return Object.keys(settings)
    .filter((key) => settings[key]?.kind.secret === true)
    .map(snakeCase)
}

/** Normalises a key, so that spellings such as `auth-tokens` and `AuthTokens` compare equal. */
function normalizedKey(key: string): string {
  return key.toLowerCase().replace(/[^a-z0-9]/g, '')
}

/**
 * The maximum edit distance for a misspelt `mpreg`. Two swapped letters count as two edits. This
 * can be generous, because an unknown table is an error anyway if the file has no `mpreg` table.
 */
const TABLE_NAME_EDITS_MAX = 2
/**
 * Fuzzy matching allows one edit per this many characters, because words this short resemble many
 * others.
 */
const SHORT = 4

function isNear(given: string, name: string): boolean {
  const tolerated = Math.floor(Math.max(given.length, name.length) / SHORT)
  return (
    Math.abs(given.length - name.length) <= tolerated &&
    editDistance(given, name, tolerated) <= tolerated
  )
}
