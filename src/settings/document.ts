/**
 * Settings as text: TOML or JSON, parsed into a document that knows the line of each of its values.
 */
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
  /** Of the value. */
  readonly place: Place
}

/**
 * @param source the file's name, for the error
 * @throws SettingsError saying where the text is not of its format; nothing of the text is quoted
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
 * The parser's own error is not handed on as the cause: it quotes the text, secrets included, and
 * would be printed with this one.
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
 * The settings of a document: at its top, or in its table `mpreg`. What may be a setting outside of
 * that is reported as a problem.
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
