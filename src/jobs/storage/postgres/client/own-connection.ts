/**
 * The one connection of a client that was given a URL. It opens on demand, and does not keep the
 * process alive. The process may have been frozen since its last statement, so a connection that
 * has been idle is tested before it gets the next one. A statement that fails is never repeated,
 * because it may have taken effect.
 */
import { chooseServer } from '../../../../core/storage/postgres/choose-server.ts'
import { PostgresConnection } from '../../../../core/storage/postgres/connection.ts'
import { leavesConnectionUsable } from '../../../../core/storage/postgres/postgres-error.ts'
import type { Query } from '../../../../core/storage/postgres/query.ts'
import { type Servers, serversOf } from '../../../../core/storage/postgres/servers.ts'
import { ageMs, type Moment, now } from './moment.ts'
import { type Connector, testLimitMs } from './serial-statement-queue.ts'

/** The statements of one call follow each other more closely than this. */
const TRUSTED_MS = 20
const IDLE_MS = 60_000

/**
 * A frozen process cannot close its connection, so the server does. The setting exists since
 * PostgreSQL 14, and a value that an administrator has set stays in force.
 */
const CLOSE_WHEN_IDLE = `
  SELECT set_config('idle_session_timeout', '${IDLE_MS}', false)
  WHERE current_setting('idle_session_timeout', true) = '0'`

export class OwnConnection implements Connector {
  readonly option = 'databaseUrl'
  readonly place: string
  readonly #servers: Servers
  readonly #onWarning: (text: string) => void
  #current: PostgresConnection | undefined
  #used: Moment = now()
  #hasWarned = false

  constructor(url: string, onWarning: (text: string) => void) {
    this.#servers = serversOf(url)
    this.#onWarning = onWarning
    this.place = this.#servers.place
  }

  async next(): Promise<Query> {
    const connection = (await this.#tested()) ?? (await this.#open())
    return async <Row>(text: string, values: readonly unknown[] = []) => {
      try {
        return await connection.query<Row>(text, values)
      } catch (error) {
        if (!leavesConnectionUsable(error)) this.#drop(connection)
        throw error
      } finally {
        this.#used = now()
      }
    }
  }

  async close(): Promise<void> {
    const last = this.#current
    this.#current = undefined
    await last?.end()
  }

  async #tested(): Promise<PostgresConnection | undefined> {
    const connection = this.#current
    const idleMs = ageMs(this.#used)
    if (connection === undefined || idleMs < TRUSTED_MS) return connection
    if (idleMs < IDLE_MS && (await answers(connection, testLimitMs(idleMs)))) return connection
    this.#drop(connection)
    return undefined
  }

  async #open(): Promise<PostgresConnection> {
    const { hasApplicationName, warnings } = this.#servers
    const name = hasApplicationName ? undefined : 'mpreg client'
    const [, connection] = await chooseServer(this.#servers, (one) =>
      PostgresConnection.open(one, name),
    )
    const { client } = connection
    const lost = (): void => this.#drop(connection)
    client.on('error', lost).on('end', lost)
    client.connection.stream.unref()
    // If this fails, so does the statement that follows it.
    if (connection.isDirect) client.query(CLOSE_WHEN_IDLE).catch(() => {})
    if (!this.#hasWarned) for (const text of warnings) this.#onWarning(text)
    this.#hasWarned = true
    this.#current = connection
    return connection
  }

  #drop(connection: PostgresConnection): void {
    if (this.#current !== connection) return
    this.#current = undefined
    connection.client.connection.stream.destroy()
  }
}

function answers({ client }: PostgresConnection, limitMs: number): Promise<boolean> {
  return client.query({ text: 'SELECT', query_timeout: limitMs }).then(
    () => true,
    () => false,
  )
}
