/**
 * Completes the parameters of a URL as libpq does: first from the service that it names, and then
 * from the `PG*` variables. https://www.postgresql.org/docs/current/libpq-envars.html
 */
import { homedir, userInfo } from 'node:os'
import { join } from 'node:path'
import { POSTGRES_KEYWORDS, type PostgresParameters } from '../../../base/index.ts'
import { FileError, readTextFileSync } from '../../../files/index.ts'
import { ConnectError } from '../postgres-error.ts'

export type LibpqVariables = Readonly<Record<string, string | undefined>>

/** The `pg` driver sends these to the server at login. */
export const DRIVER_TIMEOUTS = [
  'statement_timeout',
  'lock_timeout',
  'idle_in_transaction_session_timeout',
] as const

/** Prisma, Supabase and the `pg` driver read these, and an application shares its URL with them. */
const OF_OTHER_CLIENTS: ReadonlySet<string> = new Set([
  ...DRIVER_TIMEOUTS,
  'connection_limit',
  'max_connection_lifetime',
  'max_idle_connection_lifetime',
  'pgbouncer',
  'pool_timeout',
  'query_timeout',
  'schema',
  'socket_timeout',
  'statement_cache_size',
  'supa',
  'uselibpqcompat',
  'workaround',
])

const USER_FILES = {
  service: ['.pg_service.conf', '.pg_service.conf'],
  password: ['.pgpass', 'pgpass.conf'],
  tls: ['.postgresql', ''],
} as const

export class Parameters {
  /** What the URL itself says. */
  readonly written: PostgresParameters
  readonly environment: LibpqVariables
  /** The name of a service that no file defines. */
  readonly missingService: string | undefined
  readonly #service: PostgresParameters | undefined

  constructor(written: PostgresParameters, environment: LibpqVariables) {
    this.written = written
    this.environment = environment
    const name = written.get('service') ?? (environment.PGSERVICE || undefined)
    this.#service = name === undefined ? undefined : this.#findService(name)
    this.missingService = this.#service === undefined ? name : undefined
  }

  get(keyword: string): string | undefined {
    const variable = POSTGRES_KEYWORDS.get(keyword)
    const fromVariable = variable ? this.environment[variable] : undefined
    return this.written.get(keyword) || this.#service?.get(keyword) || fromVariable || undefined
  }

  /** @throws {ConnectError} If the parameter has another value. */
  oneOf<const Value extends string>(keyword: string, values: readonly Value[]): Value | undefined {
    const value = this.get(keyword)
    if (value === undefined || values.includes(value as Value)) return value as Value | undefined
    throw new ConnectError(
      `cannot be used with ${this.describe(keyword)}: write one of ${values.join(', ')}`,
    )
  }

  /** Names a parameter and its value for a message, in the way in which the user has set it. */
  describe(keyword: string): string {
    const value = this.get(keyword)
    if (this.written.has(keyword)) return `${keyword}=${value}`
    if (this.#service?.get(keyword)) return `${keyword}=${value} of service ${this.get('service')}`
    return `${POSTGRES_KEYWORDS.get(keyword)}=${value}`
  }

  get user(): string {
    return this.get('user') ?? (this.environment.USER || userInfo().username)
  }

  get dbname(): string {
    return this.get('dbname') ?? this.user
  }

  /** The parameters of the URL that neither libpq nor a well-known client reads. */
  get unknown(): string[] {
    return [...this.written.keys()].filter(
      (name) => !POSTGRES_KEYWORDS.has(name) && !OF_OTHER_CLIENTS.has(name),
    )
  }

  /** Returns where libpq looks for a file of this user, or undefined if the user has no home. */
  userFile(kind: keyof typeof USER_FILES, name = ''): string | undefined {
    const [onUnix, onWindows] = USER_FILES[kind]
    const { APPDATA, HOME } = this.environment
    if (process.platform === 'win32') return APPDATA && join(APPDATA, 'postgresql', onWindows, name)
    try {
      return join(HOME || homedir(), onUnix, name)
    } catch {
      return undefined
    }
  }

  /** https://www.postgresql.org/docs/current/libpq-pgservice.html */
  #findService(name: string): PostgresParameters | undefined {
    const { PGSERVICEFILE, PGSYSCONFDIR } = this.environment
    const files = [
      PGSERVICEFILE || this.userFile('service'),
      PGSYSCONFDIR && join(PGSYSCONFDIR, 'pg_service.conf'),
    ]
    for (const file of files) {
      const service = file ? serviceIn(file, name) : undefined
      if (service !== undefined) return service
    }
    return undefined
  }
}

function serviceIn(file: string, name: string): PostgresParameters | undefined {
  const lines = (readIfPresent(file) ?? '').split('\n').map((line) => line.trim())
  const start = lines.findIndex((line) => line.startsWith(`[${name}]`))
  if (start === -1) return undefined
  const service = new Map<string, string>()
  for (const [index, line] of lines.entries()) {
    if (index <= start || line === '' || line.startsWith('#')) continue
    if (line.startsWith('[')) break
    const [, keyword = '', value = ''] = /^(\w+)=(.*)$/s.exec(line) ?? []
    if (!POSTGRES_KEYWORDS.has(keyword))
      throw new ConnectError(
        `cannot be used with line ${index + 1} of ${file}: write keyword=value, with a keyword of libpq`,
      )
    if (!service.has(keyword)) service.set(keyword, value)
  }
  return service
}

/** @throws {FileError} If the file exists, but cannot be read. */
export function readIfPresent(file: string): string | undefined {
  try {
    return readTextFileSync(file, { isReadAgain: true })
  } catch (error) {
    if (error instanceof FileError && error.code === 'file_missing') return undefined
    throw error
  }
}
