/** Parses the file that lists the tokens that a listener accepts. */
import { TransportError } from '../errors.ts'

/** Thrown when a token file or an access setting is invalid. */
export class AccessSettingsError extends TransportError {
  override readonly name: string = 'AccessSettingsError'
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'ACCESS_SETTINGS', ...options })
  }
}

/**
 * Parses one `name:token` entry per line. A `#` at the start of a line or after whitespace begins a
 * comment. A token with whitespace in it or quotes around it is rejected, because such a mistake
 * would lock its owner out. Error messages give line numbers, never the content.
 */
export function parseTokenFile(text: string, file: string): [string, string][] {
  const entries: [string, string][] = []
  const names = new Set<string>()
  for (const [index, raw] of text.split('\n').entries()) {
    const line = raw.replace(/(?:^|\s)#.*/s, '').trim()
    if (line === '') continue
    const colon = line.indexOf(':')
    const name = line.slice(0, colon).trim()
    const token = line.slice(colon + 1).trim()
    if (colon < 0 || name === '' || token === '')
      throw new AccessSettingsError(`${file} line ${index + 1}: expected name:token`)
    if (/\s/.test(token))
      throw new AccessSettingsError(
        `${file} line ${index + 1}: the token must not contain whitespace`,
      )
    if (/^(["'`]).*\1$/.test(token))
      throw new AccessSettingsError(`${file} line ${index + 1}: write the token without quotes`)
    if (names.has(name))
      throw new AccessSettingsError(`${file} line ${index + 1}: the name ${name} is used twice`)
    names.add(name)
    entries.push([name, token])
  }
  return entries
}
