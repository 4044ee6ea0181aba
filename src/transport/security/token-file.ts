/** The file with the tokens that a listener admits. */
import { TransportError } from '../errors.ts'

/** A token file or setting that can not be used. */
export class AccessSettingsError extends TransportError {
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'ACCESS_SETTINGS', ...options })
  }
}

/**
 * `name:token` a line; behind a blank, `#` begins a comment. A token is one word, so blanks and
 * quotes around it are slips that would lock its owner out. Error messages give line numbers, never
 * contents.
 */
export function parseTokenFile(text: string, file: string): [string, string][] {
  const entries: [string, string][] = []
  const names = new Set<string>()
  for (const [index, raw] of text.split('\n').entries()) {
    const line = raw.replace(/(?:^|\s)#.*$/, '').trim()
    if (line === '') continue
    const colon = line.indexOf(':')
    const name = line.slice(0, colon).trim()
    const token = line.slice(colon + 1).trim()
    if (colon < 0 || name === '' || token === '')
      throw new AccessSettingsError(`${file} line ${index + 1}: expected name:token`)
    if (/\s/.test(token))
      throw new AccessSettingsError(
        `${file} line ${index + 1}: the token has blanks in it, but is one word`,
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
