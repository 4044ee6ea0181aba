/** Parses TOML or JSON settings text into a document that records the line number of each value. */
import { parse as parseToml, TomlError } from 'smol-toml'
import { JsonTextError, parseJsonText } from '../files/index.ts'
import { type Fields, isObject } from './kinds.ts'
import { checkOutsideTable, misspeltTable } from './outside-table.ts'
import { Place, SettingsError } from './report.ts'
import { tomlComplaint } from './toml-error.ts'
import { locateInJson, locateInToml } from './value-positions.ts'

export type SettingsFormat = 'toml' | 'json'

export interface SettingsText {
  readonly value: unknown
  /** The location of `value` in the document, for reporting problems. */
  readonly place: Place
}

/**
 * Parses settings text.
 * @param source The file name, for error messages.
 * @throws {SettingsError} If the text has a syntax error. The error gives the position, but never
 *   quotes the text.
 */
export function parseSettings(
  given: string,
  format: SettingsFormat,
  source?: string,
): SettingsText {
  const text = given.replace(/^\uFEFF/, '')
  return format === 'json' ? parseJsonSettings(text, source) : parseTomlSettings(text, source)
}

function parseJsonSettings(text: string, source: string | undefined): SettingsText {
  const parsed = tryJson(text)
  if (parsed instanceof JsonTextError) {
    const { line, message } = parsed
    throw new SettingsError(
      [{ code: 'settings_syntax', key: '', message: `Invalid JSON document: ${message}`, line }],
      { source },
    )
  }
  return { value: parsed, place: new Place('file', locateInJson(text)) }
}

function tryJson(text: string): unknown {
  try {
    return parseJsonText(text)
  } catch (error) {
    if (error instanceof JsonTextError) return error
    throw error
  }
}

function parseTomlSettings(text: string, source: string | undefined): SettingsText {
  const parsed = tryToml(text)
  if (parsed instanceof TomlError) throw syntaxError(parsed, text, source)
  return { value: parsed, place: new Place('file', locateInToml(text)) }
}

function tryToml(text: string): unknown {
  try {
    return parseToml(text, { unsafeKeyBehaviour: 'throw' })
  } catch (error) {
    if (error instanceof TomlError) return error
    throw error
  }
}

/**
 * Converts a TOML parser error to a `SettingsError`. The original is not attached as the cause,
 * because it quotes the text, including secrets, and would be printed along with this error.
 */
function syntaxError(
  {
    message,
    line,
    column,
  }: { readonly message: string; readonly line: number; readonly column: number },
  text: string,
  source: string | undefined,
): SettingsError {
  const said =
    message
      .split('\n', 1)[0]
      ?.replace(/^Invalid TOML document:/, '')
      .trim() ?? ''
  const reason = tomlComplaint(said, text, { line, column })
  return new SettingsError(
    [
      {
        code: 'settings_syntax',
        key: '',
        message: `Invalid TOML document: ${reason} (line ${line}, column ${column})`,
        line,
      },
    ],
    { source },
  )
}

/**
 * Returns the settings of a document, which are either at the top level or in the `mpreg` table.
 * Anything outside that table that looks like a setting is reported as a problem.
 */
export function settingsTable({ value, place }: SettingsText, settings: Fields): SettingsText {
  if (!isObject(value)) return { value, place }
  if (!Object.hasOwn(value, 'mpreg')) {
    const misspelt = misspeltTable(value, place, settings)
    return misspelt === undefined
      ? { value, place }
      : { value: value[misspelt], place: place.field(misspelt) }
  }
  checkOutsideTable(value, place, settings)
  return { value: value.mpreg, place: place.field('mpreg') }
}
