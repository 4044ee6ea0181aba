/**
 * Turns libpq's parameters and files for TLS into the options of Node.js. The files are read for
 * each connection, so a renewed certificate needs no restart.
 */
import { existsSync, readdirSync } from 'node:fs'
import { isIP } from 'node:net'
import { join } from 'node:path'
import tls, { type ConnectionOptions } from 'node:tls'
import { readTextFileSync } from '../../../files/index.ts'
import { ConnectError } from '../postgres-error.ts'
import type { Encryption } from './encryption.ts'
import type { Parameters } from './parameters.ts'

const VERSIONS = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'] as const
const REVOCATION_LIST = /-----BEGIN X509 CRL-----[^-]+-----END X509 CRL-----/g
/** `openssl rehash` gives revocation lists names such as `1a2b3c4d.r0`. */
const HASHED_LIST = /^[\da-f]{8}\.r\d+$/

/** @param host The name that the certificate must have, if names are checked. */
export function tlsOptions(
  parameters: Parameters,
  encryption: Encryption,
  host: string,
): ConnectionOptions {
  const hasSni = isIP(host) === 0 && (parameters.get('sslsni') ?? '1')[0] === '1'
  const minVersion = versionOf(parameters, 'ssl_min_protocol_version')
  const maxVersion = versionOf(parameters, 'ssl_max_protocol_version')
  return {
    host,
    ...(hasSni && { servername: host }),
    ...(minVersion && { minVersion }),
    ...(maxVersion && { maxVersion }),
    ...(encryption.isDirect && { ALPNProtocols: ['postgresql'] }),
    ...trust(parameters, encryption),
    ...clientCertificate(parameters),
  }
}

function versionOf(parameters: Parameters, keyword: string): tls.SecureVersion | undefined {
  const value = parameters.get(keyword)?.toLowerCase()
  return VERSIONS.find((one) => one.toLowerCase() === value) ?? parameters.oneOf(keyword, VERSIONS)
}

function trust(parameters: Parameters, { check, use }: Encryption): ConnectionOptions {
  if (check === 'nothing') return { rejectUnauthorized: false }
  const named = parameters.get('sslrootcert')
  const root =
    named === 'system'
      ? undefined
      : read(parameters, 'sslrootcert', { defaultName: 'root.crt', isNeeded: use === 'always' })
  if (root === undefined && check === 'authority_if_known') return { rejectUnauthorized: false }
  if (root === undefined && check === 'authority')
    throw new ConnectError(
      'cannot be checked with sslmode=verify-ca alone: add sslrootcert=FILE with the certificate of its authority, or write sslmode=verify-full',
    )
  const crl = revocationLists(parameters, root !== undefined)
  if (root === undefined) return { crl }
  if (check !== 'authority_and_name') return { ca: root, crl, checkServerIdentity: () => undefined }
  // The default file may be there for another server, so it only adds to the public authorities.
  return { ca: named === undefined ? [root, ...tls.getCACertificates()] : root, crl }
}

function revocationLists(parameters: Parameters, hasRoot: boolean): string[] {
  const folder = parameters.get('sslcrldir')
  const isNamed = (parameters.get('sslcrl') ?? folder) !== undefined
  const defaultName = hasRoot && !isNamed ? 'root.crl' : undefined
  const hashed = folder === undefined ? [] : readdirSync(folder).filter((n) => HASHED_LIST.test(n))
  const texts = [
    read(parameters, 'sslcrl', { defaultName, isNeeded: true }) ?? '',
    ...hashed.map((name) => readTextFileSync(join(folder ?? '', name))),
  ]
  // Node.js reads only the first list in a text.
  const lists = texts.join('\n').match(REVOCATION_LIST) ?? []
  // Deno accepts the lists, and then trusts a revoked certificate all the same.
  if (lists.length > 0 && process.versions.deno !== undefined)
    throw new ConnectError(
      'cannot be checked against a revocation list on Deno: use Node.js or Bun, or remove sslcrl, sslcrldir and ~/.postgresql/root.crl',
    )
  if (lists.length > 0 || !isNamed) return lists
  throw new ConnectError(
    `cannot be checked with ${parameters.describe(folder === undefined ? 'sslcrl' : 'sslcrldir')}, which has no revocation list in PEM format: correct it, or remove it`,
  )
}

function clientCertificate(parameters: Parameters): ConnectionOptions {
  if (parameters.get('sslcertmode') === 'disable') return {}
  const cert = read(parameters, 'sslcert', { defaultName: 'postgresql.crt', isNeeded: false })
  if (cert === undefined) return {}
  const key = read(parameters, 'sslkey', { defaultName: 'postgresql.key', isNeeded: true })
  const passphrase = parameters.get('sslpassword')
  return key === undefined ? {} : { cert, key, ...(passphrase !== undefined && { passphrase }) }
}

interface Wanted {
  /** The file in `~/.postgresql` that is read if it exists and the parameter is not set. */
  readonly defaultName: string | undefined
  /** Whether a file that a variable or a service names must exist. One in the URL always must. */
  readonly isNeeded: boolean
}

function read(parameters: Parameters, keyword: string, wanted: Wanted): string | undefined {
  const named = parameters.get(keyword)
  const file = named ?? (wanted.defaultName && parameters.userFile('tls', wanted.defaultName))
  if (file === undefined) return undefined
  const mustExist = parameters.written.has(keyword) || (named !== undefined && wanted.isNeeded)
  return mustExist || existsSync(file) ? readTextFileSync(file, { isReadAgain: true }) : undefined
}
