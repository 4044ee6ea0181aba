/** Finds the password, as libpq does. https://www.postgresql.org/docs/current/libpq-pgpass.html */
import { statSync } from 'node:fs'
import { ConnectError, URL_SETTING } from '../postgres-error.ts'
import { type Parameters, readIfPresent } from './parameters.ts'
import type { Address } from './socket.ts'

/** The name `localhost` in a password file also stands for the usual folders of the socket. */
const DEFAULT_SOCKET = /^\/(?:tmp|(?:var\/)?run\/postgresql)$/
const LINE =
  /^((?:[^:\\]|\\.)*):((?:[^:\\]|\\.)*):((?:[^:\\]|\\.)*):((?:[^:\\]|\\.)*):((?:[^:\\]|\\.?)*)/
const GROUP_OR_OTHERS = 0o077

/** @throws {ConnectError} If there is no password. Call this only when the server asks for one. */
export function passwordFor(parameters: Parameters, { host, port }: Address): string {
  const given = parameters.get('password')
  if (given !== undefined) return given
  const file = parameters.get('passfile') ?? parameters.userFile('password')
  const text = file === undefined ? undefined : readIfPresent(file)
  if (file !== undefined && text !== undefined) {
    if (process.platform !== 'win32' && (statSync(file).mode & GROUP_OR_OTHERS) !== 0)
      throw new ConnectError(
        `asks for a password, but other users have access to ${file}: run chmod 600 on that file`,
      )
    const hosts = DEFAULT_SOCKET.test(host) ? [host, 'localhost'] : [host]
    const wanted = [hosts, [String(port)], [parameters.dbname], [parameters.user]]
    const found = text
      .split('\n')
      .map((line) => (line.startsWith('#') ? undefined : LINE.exec(line)?.slice(1)))
      .find((fields) => wanted.every((values, index) => matches(fields?.[index], values)))
    if (found?.[4]) return unescaped(found[4])
  }
  throw new ConnectError(
    `asks for the password of user ${parameters.user}: put it into ${URL_SETTING}, PGPASSWORD or ~/.pgpass`,
  )
}

function matches(field: string | undefined, values: readonly string[]): boolean {
  return field !== undefined && (field === '*' || values.includes(unescaped(field)))
}

function unescaped(field: string): string {
  return field.replace(/\\(.)/g, '$1')
}
