/**
 * Turns a URL in the syntax of libpq into URLs for the `pg` driver, which knows only one server
 * and some of libpq's parameters.
 */
import { type PostgresAddress, parsePostgresUrl } from '../../base/index.ts'
import { StorageError } from '../errors.ts'

export interface Server {
  readonly url: string
  /** For `sslmode=prefer` and `allow`: the URL to try if the server refuses the first one. */
  readonly fallbackUrl?: string
}

export interface Servers {
  /** Describes the database in log and error messages. It contains no credentials. */
  readonly place: string
  readonly servers: readonly Server[]
  /** libpq's `connect_timeout`, if the URL sets it. */
  readonly connectMs: number | undefined
  readonly hasApplicationName: boolean
}

export function serversOf(url: string): Servers {
  const parsed = parsePostgresUrl(url)
  if (parsed === undefined)
    throw new StorageError(
      'storage_unavailable',
      'the URL of PostgreSQL must look like postgres://USER:PASSWORD@HOST:PORT/DATABASE',
    )
  const { addresses, parameters } = parsed
  const dbname = parameters.get('dbname')
  const hosts = addresses.map(addressText).join(',')
  const connectSeconds = Number(parameters.get('connect_timeout'))
  return {
    place: `PostgreSQL at ${hosts}${dbname === undefined ? '' : `/${dbname}`}`,
    servers: addresses.map((address) => serverAt(address, parameters)),
    connectMs: connectSeconds > 0 ? connectSeconds * 1000 : undefined,
    hasApplicationName: parameters.has('application_name'),
  }
}

function addressText({ host, port }: PostgresAddress): string {
  const name = host.includes(':') ? `[${host}]` : host || 'the default host'
  return port === '' ? name : `${name}:${port}`
}

function serverAt(address: PostgresAddress, parameters: ReadonlyMap<string, string>): Server {
  const { dbname = '', ...given } = { ...Object.fromEntries(parameters), ...address } as Record<
    string,
    string | undefined
  >
  const urlWith = (changes: Readonly<Record<string, string | undefined>>): string => {
    const query = Object.entries({ ...given, ...changes }).filter(([, value]) => value)
    return `postgres:///${encodeURI(dbname)}?${new URLSearchParams(query as [string, string][])}`
  }
  const plain = urlWith({ sslmode: 'disable', sslrootcert: undefined })
  // PostgreSQL offers no encryption on a Unix socket, and libpq asks for none there.
  if (address.host.startsWith('/')) return { url: plain }
  // Without a certificate file, Node.js uses its default certificate authorities.
  if (given.sslrootcert === 'system')
    return { url: urlWith({ sslmode: 'verify-full', sslrootcert: undefined }) }
  if (given.uselibpqcompat !== undefined) return { url: urlWith({}) }

  const encrypted = urlWith({ sslmode: 'require', uselibpqcompat: 'true' })
  switch (given.sslmode) {
    case 'allow':
      return { url: plain, fallbackUrl: encrypted }
    case 'prefer':
      return { url: encrypted, fallbackUrl: plain }
    case 'require':
    case 'verify-ca':
      // Unlike libpq, the driver checks the certificate and its name in these modes. It warns that
      // its next release will not, and `verify-full` is the mode that stays strict.
      return { url: urlWith({ sslmode: 'verify-full' }) }
    default:
      return { url: urlWith({}) }
  }
}
