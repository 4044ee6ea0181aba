/**
 * The servers that a connection string names. The folder `dialing` connects to them as libpq does.
 */
import type { Client, ClientConfig } from 'pg'
import {
  isLoopbackHost,
  type PostgresParameters,
  PostgresUrlError,
  parsePostgresUrl,
  postgresAddresses,
} from '../../base/index.ts'
import { dial } from './dialing/dial.ts'
import { SSL_MODES } from './dialing/encryption.ts'
import { type LibpqVariables, Parameters } from './dialing/parameters.ts'
import { type Address, isUnixSocket } from './dialing/socket.ts'
import { ConnectError, isFull, sqlStateOf, URL_SETTING } from './postgres-error.ts'

export interface Server {
  /**
   * Connects and logs in. The client ignores its `error` events, because a broken connection also
   * rejects its statements.
   */
  connect(driver: ClientConfig): Promise<Client>
}

export interface Servers {
  /** Describes the database in log and error messages. It contains no credentials. */
  readonly place: string
  readonly servers: readonly Server[]
  readonly hasApplicationName: boolean
  /** What the node should log about its URL. Connecting adds to these. */
  readonly warnings: ReadonlySet<string>
}

const DEFAULT_PORT = 5432
/** The server is full, is starting or stopping, or cannot be reached. */
const TRANSIENT = /^(?:5[37]|ECONN|EPIPE|ETIMEDOUT|E\w+UNREACH|EAI_AGAIN)/

/**
 * If the URL, its service or the variables name no valid addresses, the only server rejects with
 * the reason. The start of the node then fails as it does for any other unreachable database.
 */
export function serversOf(url: string, environment: LibpqVariables = process.env): Servers {
  try {
    return namedServers(url, environment)
  } catch (cause) {
    const error =
      cause instanceof PostgresUrlError
        ? new ConnectError(
            `has no valid address in ${URL_SETTING} and the PG variables: ${cause.message}`,
            { cause },
          )
        : cause
    const servers = [{ connect: () => Promise.reject(error) }]
    return { place: 'PostgreSQL', servers, hasApplicationName: false, warnings: new Set() }
  }
}

function namedServers(url: string, environment: LibpqVariables): Servers {
  const { asWebUrl, parameters: written } = parsePostgresUrl(url)
  const parameters = new Parameters(written, environment)
  const addresses = addressesOf(parameters)
  const dbname = parameters.get('dbname')
  const hosts = addresses.map(addressText).join(',')
  const warnings = new Set(warningsAbout(parameters))
  const readings = asWebUrl === undefined ? [written] : [written, asWebUrl]
  return {
    place: `PostgreSQL at ${hosts}${dbname === undefined ? '' : `/${dbname}`}`,
    servers: addresses.map(
      (_, index) => new NamedServer({ environment, index, readings, warnings }),
    ),
    hasApplicationName: parameters.get('application_name') !== undefined,
    warnings,
  }
}

interface ServerOptions {
  readonly environment: LibpqVariables
  /** The server's position in the list of hosts. */
  readonly index: number
  /** The parameters as libpq reads them, and as a web URL has them if that differs. */
  readonly readings: readonly PostgresParameters[]
  readonly warnings: Set<string>
}

class NamedServer implements Server {
  readonly #options: ServerOptions
  /** After the first login, only the reading that succeeded is used. */
  #accepted: PostgresParameters | undefined

  constructor(options: ServerOptions) {
    this.#options = options
  }

  async connect(driver: ClientConfig): Promise<Client> {
    if (this.#accepted !== undefined) return this.#dial(this.#accepted, driver)
    const [asLibpq, asWebUrl] = this.#options.readings as [PostgresParameters, PostgresParameters?]
    try {
      return await this.#dial(asLibpq, driver)
    } catch (error) {
      if (asWebUrl === undefined || isTransient(error)) throw error
      const client = await this.#dial(asWebUrl, driver).catch((next: unknown) => {
        throw isTransient(next) ? next : error
      })
      this.#options.warnings.add(
        'the URL of PostgreSQL works only if + is read as a space and # as the start of a comment, which psql does not do: write a space as %20, and remove the comment',
      )
      return client
    }
  }

  /** The variables and files are read each time, because passwords can be short-lived tokens. */
  async #dial(written: PostgresParameters, driver: ClientConfig): Promise<Client> {
    const { environment, index, warnings } = this.#options
    const parameters = new Parameters(written, environment)
    const address = addressesOf(parameters)[index]
    if (address === undefined)
      throw new ConnectError('is no longer listed in its service file: restart the node')
    const { client, isEncrypted } = await dial(parameters, address, driver)
    this.#accepted = written
    const warning = encryptionWarning(address, parameters.get('sslmode'), isEncrypted)
    if (warning !== undefined) warnings.add(warning)
    return client
  }
}

/**
 * Whether an error says nothing about the URL, whose other reading may name another database. A
 * timeout and a closed connection have no code.
 */
function isTransient(error: unknown): boolean {
  const code = sqlStateOf(error)
  return code === undefined || TRANSIENT.test(String(code)) || isFull(error)
}

function addressesOf(parameters: Parameters): Address[] {
  const lists = ['host', 'hostaddr', 'port'].flatMap((keyword) => {
    const value = parameters.get(keyword)
    return value === undefined ? [] : [[keyword, value] as const]
  })
  const { environment, missingService } = parameters
  if (missingService !== undefined && lists.every(([keyword]) => keyword === 'port'))
    throw new ConnectError(
      `has no host, because service ${missingService} is not defined: add it to ~/.pg_service.conf, or set PGSERVICEFILE`,
    )
  return postgresAddresses(new Map(lists)).map(({ host, hostaddr, port }) => ({
    host: host || hostaddr || 'localhost',
    dialled: hostaddr || host || 'localhost',
    port: port === '' ? Number(environment.PGPORT) || DEFAULT_PORT : Number(port),
  }))
}

function addressText({ host, port }: Address): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

/** psql would refuse these URLs, or choose another server. The `pg` driver accepts them. */
function* warningsAbout(parameters: Parameters): Generator<string> {
  const { missingService, unknown } = parameters
  if (unknown.length > 0)
    yield `the URL of PostgreSQL has unknown parameters, which are ignored: correct or remove ${unknown.join(', ')}`
  if (missingService !== undefined)
    yield `the PostgreSQL service ${missingService} is not defined, and is ignored: add it to ~/.pg_service.conf, or set PGSERVICEFILE`
  if (!SSL_MODES.has(parameters.get('sslmode') ?? 'prefer'))
    yield `${parameters.describe('sslmode')} is unknown, and counts as verify-full: write one of ${[...SSL_MODES.keys()].join(', ')}`
  if (/standby|read-only/.test(parameters.get('target_session_attrs') ?? ''))
    yield `${parameters.describe('target_session_attrs')} is ignored, because a node needs the PostgreSQL server that accepts writes: remove it`
}

/**
 * Returns a warning, unless the connection is encrypted, stays on this host, or is unencrypted on
 * purpose.
 * @internal
 */
export function encryptionWarning(
  address: Address,
  sslmode: string | undefined,
  isEncrypted: boolean,
): string | undefined {
  const isLocal = isUnixSocket(address) || isLoopbackHost(address.dialled)
  if (isEncrypted || isLocal || sslmode === 'disable') return undefined
  return `messages travel to PostgreSQL at ${address.host} without encryption: switch it on there and add sslmode=verify-full to the URL, or add sslmode=disable if that is intended`
}
