/**
 * Decides whether a connection is encrypted, and how far the server's certificate is checked.
 * https://www.postgresql.org/docs/current/libpq-ssl.html
 */
import { ConnectError } from '../postgres-error.ts'
import type { Parameters } from './parameters.ts'

export interface Encryption {
  /** With `allow` and `prefer`, the other kind of connection is tried if the first one fails. */
  readonly use: 'never' | 'allow' | 'prefer' | 'always'
  /** `authority_if_known` checks the signature only if there is a root certificate file. */
  readonly check: 'nothing' | 'authority_if_known' | 'authority' | 'authority_and_name'
  /** Whether the TLS handshake starts at once, without asking the server first. */
  readonly isDirect: boolean
}

type Mode = Omit<Encryption, 'isDirect'>

const VERIFY_FULL: Mode = { use: 'always', check: 'authority_and_name' }
const DISABLE: Mode = { use: 'never', check: 'nothing' }

/** libpq's values of `sslmode`, and the `no-verify` of the `pg` driver. */
export const SSL_MODES: ReadonlyMap<string, Mode> = new Map([
  ['disable', DISABLE],
  ['allow', { use: 'allow', check: 'authority_if_known' }],
  ['prefer', { use: 'prefer', check: 'authority_if_known' }],
  ['no-verify', { use: 'always', check: 'nothing' }],
  ['require', { use: 'always', check: 'authority_if_known' }],
  ['verify-ca', { use: 'always', check: 'authority' }],
  ['verify-full', VERIFY_FULL],
])

/** @throws {ConnectError} If the parameters ask for a protection that the node cannot give. */
export function encryptionOf(parameters: Parameters, isUnixSocket: boolean): Encryption {
  const asked = modeOf(parameters)
  refuseUnsupported(parameters, asked, isUnixSocket)
  const isBound = parameters.oneOf('channel_binding', CHANNEL_BINDINGS) === 'require'
  const isDirect = parameters.oneOf('sslnegotiation', ['postgres', 'direct']) === 'direct'
  // PostgreSQL offers no encryption on a Unix socket, and libpq asks for none there.
  const mode = isUnixSocket ? DISABLE : asked
  const needing = isBound ? 'channel_binding' : isDirect && !isUnixSocket && 'sslnegotiation'
  if (!needing) return { ...mode, isDirect: false }
  if (mode.use !== 'never') return { ...mode, use: 'always', isDirect }
  throw new ConnectError(
    `cannot be used with ${parameters.describe(needing)}, which needs encryption: remove it, or connect over TCP without sslmode=disable`,
  )
}

const CHANNEL_BINDINGS = ['disable', 'prefer', 'require'] as const

/** Whether the URL itself names a certificate or a key. */
export function namesTlsFile({ written }: Parameters): boolean {
  return ['sslrootcert', 'sslcert', 'sslkey'].some((keyword) => written.has(keyword))
}

/**
 * Where this checks more than libpq, the `pg` driver does so too. Checking less would silently
 * weaken a URL that an application also gives to that driver.
 */
function modeOf(parameters: Parameters): Mode {
  const { written } = parameters
  if (namesTlsFile(parameters) && !written.has('sslmode')) return VERIFY_FULL
  const name =
    parameters.get('sslmode') ?? (parameters.get('requiressl')?.[0] === '1' ? 'require' : 'prefer')
  // Anyone can get a certificate from a public authority, so only its name proves anything.
  if (parameters.get('sslrootcert') === 'system')
    return name === 'disable' && !written.has('sslrootcert') ? DISABLE : VERIFY_FULL
  const isAsLibpq = parameters.get('uselibpqcompat') === 'true'
  if ((name === 'require' || name === 'verify-ca') && !isAsLibpq) return VERIFY_FULL
  return SSL_MODES.get(name) ?? VERIFY_FULL
}

function refuseUnsupported(parameters: Parameters, mode: Mode, isUnixSocket: boolean): void {
  const refuse = (keyword: string, advice: string): never => {
    throw new ConnectError(`cannot be used with ${parameters.describe(keyword)}: ${advice}`)
  }
  if (parameters.oneOf('gssencmode', ['disable', 'prefer', 'require']) === 'require')
    refuse('gssencmode', 'MPREG has no GSSAPI encryption, so write sslmode=verify-full instead')
  if (parameters.oneOf('sslcertmode', ['disable', 'allow', 'require']) === 'require')
    refuse('sslcertmode', 'MPREG cannot tell whether a server asks for a certificate, so remove it')
  if (isUnixSocket && parameters.get('requirepeer') !== undefined)
    refuse('requirepeer', 'MPREG cannot tell which user owns a socket, so remove it')
  if (mode === VERIFY_FULL) return
  // This catches misspellings and other clients' spellings, such as sslMode and sslaccept=strict.
  for (const name of parameters.unknown) {
    const value = parameters.get(name) ?? ''
    const isOn = /ssl|tls/i.test(name) && /^(?:true|1|on|yes|strict)$/i.test(value)
    if (isOn || /^(?:required?|verify[-_]\w+)$/i.test(value))
      refuse(name, 'MPREG does not know this parameter, so write sslmode=verify-full instead')
  }
}
