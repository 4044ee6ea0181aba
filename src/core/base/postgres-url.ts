/**
 * Reads the connection strings of libpq: URIs, whose syntax is wider than that of `URL`, and lists
 * of `keyword=value`. https://www.postgresql.org/docs/current/libpq-connect.html
 *
 * It also accepts what the `pg` driver accepts and libpq does not, such as an unescaped `@` or `%`
 * in a password, and unknown parameters in a URI.
 */
import { hostForUrl } from './text/node-url.ts'

/** Values under libpq's keywords. `host`, `hostaddr` and `port` are lists with commas. */
export type PostgresParameters = ReadonlyMap<string, string>

export interface PostgresUrl {
  /** A parameter with an empty value is left out. */
  readonly parameters: PostgresParameters
  /**
   * The parameters as a web URL has them, where `+` in the query is a space and `#` starts a
   * fragment. The `pg` driver reads URLs like that. This is undefined if it makes no difference.
   */
  readonly asWebUrl?: PostgresParameters
}

export interface PostgresAddress {
  /** A name, an IP address or the directory of a socket. It is empty if none is given. */
  readonly host: string
  /** The IP address to dial instead of looking up `host`. It is empty if none is given. */
  readonly hostaddr: string
  /** It is empty if none is given. */
  readonly port: string
}

/** The message says what to write instead. It never quotes the text, which may hold a password. */
export class PostgresUrlError extends Error {
  override readonly name = 'PostgresUrlError'
  readonly code = 'postgres_url_invalid'
}

/** The keywords of libpq 18, each with the environment variable that gives its default. */
export const POSTGRES_KEYWORDS: ReadonlyMap<string, string | null> = new Map(
  Object.entries({
    application_name: 'PGAPPNAME',
    channel_binding: 'PGCHANNELBINDING',
    client_encoding: null,
    connect_timeout: 'PGCONNECT_TIMEOUT',
    dbname: 'PGDATABASE',
    fallback_application_name: null,
    gssdelegation: null,
    gssencmode: 'PGGSSENCMODE',
    gsslib: null,
    host: 'PGHOST',
    hostaddr: 'PGHOSTADDR',
    keepalives: null,
    keepalives_count: null,
    keepalives_idle: null,
    keepalives_interval: null,
    krbsrvname: null,
    load_balance_hosts: null,
    max_protocol_version: null,
    min_protocol_version: null,
    oauth_client_id: null,
    oauth_client_secret: null,
    oauth_issuer: null,
    oauth_scope: null,
    options: 'PGOPTIONS',
    passfile: 'PGPASSFILE',
    password: 'PGPASSWORD',
    port: 'PGPORT',
    replication: null,
    require_auth: 'PGREQUIREAUTH',
    requirepeer: 'PGREQUIREPEER',
    requiressl: 'PGREQUIRESSL',
    scram_client_key: null,
    scram_server_key: null,
    service: 'PGSERVICE',
    ssl_max_protocol_version: 'PGSSLMAXPROTOCOLVERSION',
    ssl_min_protocol_version: 'PGSSLMINPROTOCOLVERSION',
    sslcert: 'PGSSLCERT',
    sslcertmode: 'PGSSLCERTMODE',
    sslcompression: null,
    sslcrl: 'PGSSLCRL',
    sslcrldir: 'PGSSLCRLDIR',
    sslkey: 'PGSSLKEY',
    sslkeylogfile: null,
    sslmode: 'PGSSLMODE',
    sslnegotiation: 'PGSSLNEGOTIATION',
    sslpassword: null,
    sslrootcert: 'PGSSLROOTCERT',
    sslsni: 'PGSSLSNI',
    target_session_attrs: 'PGTARGETSESSIONATTRS',
    tcp_user_timeout: null,
    user: 'PGUSER',
  }),
)

type Pair = readonly [keyword: string, value: string]

const EXPECTED = 'expected postgres://USER:PASSWORD@HOST:PORT/DATABASE'
const ESCAPES = 'In a user name, password or database name, write / as %2F and @ as %40'
const SCHEME = /^postgres(?:ql)?:\/\//i
const OTHER_SCHEME =
  /^(?:file|libsql|mariadb|mongodb(?:\+srv)?|mysql|prisma(?:\+postgres)?|sqlite|sqlserver):/i
const ADDRESS = /^(?:\[([^\]]+)\]|([^:[\]\s]*))(?::(\d*))?$/
const KEYWORD_PAIR = /([^\s=]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|(?!')((?:[^\s\\]|\\.?)*))\s*/gsy
const PORT_MAX = 65_535

/** @throws {PostgresUrlError} If the text is no connection string. */
export function parsePostgresUrl(given: string): PostgresUrl {
  const text = given.trim()
  if (SCHEME.test(text)) return readUri(text.replace(SCHEME, ''))
  if (POSTGRES_KEYWORDS.has(/^(\w+)\s*=/.exec(text)?.[1] ?? ''))
    return { parameters: parametersOf(keywordPairs(text)) }
  const [other] = OTHER_SCHEME.exec(text) ?? []
  if (other !== undefined)
    throw new PostgresUrlError(
      `${EXPECTED}, but this URL begins with ${other} instead. If it is your application's own database, take the node's from another variable, such as MPREG_DATABASE_URL. A node in development needs none`,
    )
  if (/^(?:psql\s|['"`])/.test(text))
    throw new PostgresUrlError(`${EXPECTED} alone: remove the quotes or the psql command around it`)
  if (/postgres(?:ql)?:\/\//i.test(text))
    throw new PostgresUrlError(`${EXPECTED}: remove the text before postgres`)
  throw new PostgresUrlError(`${EXPECTED}, or host=HOST user=USER dbname=DATABASE`)
}

/** Returns `HOST:PORT` for each server of a valid connection string. */
export function postgresServers(url: string | null | undefined): string[] {
  const addresses = url ? postgresAddresses(parsePostgresUrl(url).parameters) : []
  return addresses.map(({ host, port }) => `${hostForUrl(host || 'localhost')}:${port || 5432}`)
}

/**
 * Returns the servers to try, in order. There is always at least one.
 * @throws {PostgresUrlError} If a host or port is malformed, or the lists do not match.
 */
export function postgresAddresses(parameters: PostgresParameters): PostgresAddress[] {
  const listOf = (keyword: string): string[] => parameters.get(keyword)?.split(',') ?? []
  const [hosts, numeric, ports] = [listOf('host'), listOf('hostaddr'), listOf('port')]
  const count = numeric.length || hosts.length || 1
  if (hosts.length > 0 && hosts.length !== count)
    throw new PostgresUrlError('expected one hostaddr for each host')
  if (ports.length > 1 && ports.length !== count && hosts.length + numeric.length > 0)
    throw new PostgresUrlError('expected one port for all hosts, or one for each')
  if (!ports.every((port) => /^\d*$/.test(port) && Number(port) <= PORT_MAX))
    throw new PostgresUrlError(`expected a port of at most ${PORT_MAX}, in digits`)
  if (!hosts.every((host) => host.startsWith('/') || !/[\s=;@#]/.test(host)))
    throw new PostgresUrlError(`expected a name, an IP address or a folder as the host. ${ESCAPES}`)
  return Array.from({ length: count }, (_, index) => ({
    host: hosts[index] ?? '',
    hostaddr: numeric[index] ?? '',
    port: ports[index] ?? ports[0] ?? '',
  }))
}

function readUri(text: string): PostgresUrl {
  const end = endOfCredentials(text)
  const [user = '', ...password] = text.slice(0, Math.max(end, 0)).split(':')
  const credentials: Pair[] = [
    ['user', decode(user)],
    ['password', decode(password.join(':'))],
  ]
  const read = (rest: string) => parametersOf([...credentials, ...uriPairs(rest)])
  const rest = text.slice(end + 1)
  // A fragment with parameters stays, because dropping them could drop the demand for encryption.
  const web = rest.replace(/#[^@=]*$/, '').replace(/\?.*/s, (query) => query.replaceAll('+', ' '))
  if (web === rest) return { parameters: read(rest) }
  const [asLibpq, asWebUrl] = [rest, web].map((reading) => {
    try {
      return read(reading)
    } catch {
      return undefined
    }
  })
  if (asLibpq !== undefined && asWebUrl !== undefined) return { parameters: asLibpq, asWebUrl }
  return { parameters: asWebUrl ?? read(rest) }
}

/** Returns the index of the `@` that ends the user and password, or -1 if there are none. */
function endOfCredentials(text: string): number {
  const [credentials, before = ''] = /^([^/@]*)@(?:[^/?#]*@)?/.exec(text) ?? []
  if (credentials === undefined) return -1
  // In `db:5432?user=ada@example.org`, libpq would take everything before the @ for credentials.
  const [authority = ''] = before.split('?')
  const isInQuery =
    hasParameter(before.slice(authority.length), /[?&](\w+)=/g) &&
    authority.split(',').every((address) => ADDRESS.test(address))
  return isInQuery ? -1 : credentials.length - 1
}

function hasParameter(text: string, pattern: RegExp): boolean {
  return [...text.matchAll(pattern)].some(
    ([, name = '']) => POSTGRES_KEYWORDS.has(name) || name === 'ssl',
  )
}

/** Reads what follows the credentials. */
function uriPairs(text: string): Pair[] {
  const [, authority = '', path = '', query = ''] = /^([^/?]*)\/?([^?]*)\??(.*)$/s.exec(text) ?? []
  const listed = authority.split(',').map((address) => ADDRESS.exec(address))
  const inQuery = [...new URLSearchParams(query.replaceAll('+', '%2B'))]
  // A stray @ most likely ends a password, parts of which would show in messages as other things.
  if (listed.includes(null) || path.includes('@') || inQuery.some(([name]) => name.includes('@')))
    throw new PostgresUrlError(`${EXPECTED}. ${ESCAPES}`)
  if (inQuery.some(([name, value]) => name !== 'password' && hasParameter(value, /\?(\w+)=/g)))
    throw new PostgresUrlError('expected one ? before the parameters, and & between them')
  const joined = (parts: readonly string[]) => (parts.join('') === '' ? '' : parts.join(','))
  const ports = listed.map((one) => one?.[3] ?? '')
  return [
    ['host', listed.map((one) => decode(one?.[1] ?? one?.[2] ?? '')).join(',')],
    ['port', joined(ports)],
    ['dbname', decode(path)],
    ...inQuery,
  ]
}

function keywordPairs(text: string): Pair[] {
  const found = [...text.matchAll(KEYWORD_PAIR)]
  const isWhole = found.reduce((length, [pair]) => length + pair.length, 0) === text.length
  if (!isWhole || found.some(([, name = '']) => !POSTGRES_KEYWORDS.has(name) && name !== COMPAT))
    throw new PostgresUrlError(
      "expected keyword=value with the keywords of libpq, and with 'single quotes' around a value that has spaces",
    )
  return found.map(([, name = '', quoted, bare = '']) => [
    name,
    (quoted ?? bare).replace(/\\(.?)/gs, '$1'),
  ])
}

/** The parameter with which the `pg` driver checks certificates only as far as libpq does. */
const COMPAT = 'uselibpqcompat'
const SSL_VALUES: ReadonlyMap<string, string> = new Map([
  ['true', 'require'],
  ['1', 'require'],
  ['false', 'disable'],
  ['0', 'disable'],
])

/** A later value replaces an earlier one. `ssl` and `requiressl` become `sslmode`. */
function parametersOf(pairs: readonly Pair[]): PostgresParameters {
  const parameters = new Map<string, string>()
  for (const [name, value] of pairs) {
    // The protocol ends each value with this character, so the rest would be a further parameter.
    if (value.includes('\0')) throw new PostgresUrlError('expected no %00 in the URL')
    if (value === '') continue
    if (name === 'ssl') setSslMode(parameters, SSL_VALUES.get(value) ?? value)
    else if (name === 'requiressl') setSslMode(parameters, value[0] === '1' ? 'require' : 'prefer')
    else parameters.set(name, value)
  }
  postgresAddresses(parameters)
  return parameters
}

/**
 * `ssl` or `requiressl` can add the demand for encryption to an `sslmode`, but never weakens it.
 */
function setSslMode(parameters: Map<string, string>, mode: string): void {
  const earlier = parameters.get('sslmode')
  if (earlier === undefined) parameters.set('sslmode', mode)
  else if (mode === 'require' && ['disable', 'allow', 'prefer'].includes(earlier))
    parameters.set('sslmode', mode).set(COMPAT, 'true')
}

/** A `%` that starts no escape stands for itself, as it does for the driver. */
function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
