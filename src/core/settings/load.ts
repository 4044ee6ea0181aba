/**
 * Loads settings from a TOML (`.toml`, `.tml`) or JSON (`.json`) file. Keys are in snake_case,
 * either at the top level or in an `mpreg` table.
 */
import { extname } from 'node:path'
import { FileError, readTextFileSync } from '../files/index.ts'
import { parseSettings, type SettingsFormat, type SettingsText, settingsTable } from './document.ts'
import { isObject } from './kinds.ts'
import { SettingsError } from './report.ts'
import { settingFields } from './schema.ts'

const formats: Readonly<Record<string, SettingsFormat>> = {
  '.toml': 'toml',
  '.tml': 'toml',
  '.json': 'json',
}

/**
 * Reads and parses a settings file without validating the values.
 * @throws {SettingsError} If the file cannot be read or parsed.
 */
export function readSettingsFile(path: string): SettingsText {
  const extension = extname(path)
  const format = formats[extension.toLowerCase()]
  if (format === undefined) {
    const message = `Unsupported settings file extension: ${extension || 'none'}; the name of a settings file ends in .toml or .json`
    throw new SettingsError([{ code: 'settings_extension', key: '', message }])
  }
  const document = parseSettings(readText(path), format, path)
  const table = settingsTable(document, settingFields)
  if (isObject(table.value) && Object.keys(table.value).length === 0)
    table.place.warn('contains no settings, so the defaults apply')
  return table
}

function readText(path: string): string {
  try {
    return readTextFileSync(path)
  } catch (cause) {
    if (!(cause instanceof FileError)) throw cause
    throw new SettingsError([{ code: 'settings_unreadable', key: '', message: cause.reason }], {
      source: path,
      cause,
    })
  }
}
