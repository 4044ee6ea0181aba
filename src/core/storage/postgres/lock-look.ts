/**
 * Reads the lock queues of a database that belongs to the application. It opens a connection of its
 * own, because those of the application may all be blocked, and closes it after one statement.
 */
import { Socket } from 'node:net'
import type { ClientConfig } from 'pg'
import {
  type Env,
  markOwnConnection,
  outsideScopes,
  ownSocket,
  untraced,
} from '../../base/index.ts'
import { TYPES } from './connection.ts'
import { driverClass } from './dialing/driver-class.ts'
import { LockQueues, READ_QUEUES } from './lock-queues.ts'

/** The members in which a client of `pg` keeps its login. */
export interface DriverLogin
  extends Pick<ClientConfig, 'database' | 'host' | 'password' | 'port' | 'ssl' | 'user'> {
  readonly enableChannelBinding?: boolean
  readonly sslNegotiation?: string
  /** A hosted server may choose the database by the startup options. */
  readonly connectionParameters?: { readonly options?: string }
}

const APPLICATION_NAME = 'mpreg lock inspection'
const LOOK_MS_MAX = 5_000
/** Behind a pooler, nothing of this outlasts the transaction. */
const LOOK = `
  BEGIN READ ONLY;
  SET LOCAL statement_timeout = '3s';
  SET LOCAL jit = off;
  ${READ_QUEUES};
  COMMIT`

/** Rejects with the driver's error if the login or the statement fails, or takes too long. */
export async function lookAtLocks(env: Env, login: DriverLogin): Promise<LockQueues> {
  const Client = await driverClass()
  const socket = ownSocket(() => new Socket())
  env.background?.addSocket(socket)
  const { database, enableChannelBinding, host, password, port, ssl, user } = login
  const client = new Client({
    ...({
      ...{ database, enableChannelBinding, host, password, port, ssl, user },
      sslnegotiation: login.sslNegotiation ?? 'postgres',
      options: login.connectionParameters?.options,
    } as ClientConfig),
    application_name: APPLICATION_NAME,
    stream: () => socket,
    types: TYPES,
  })
  markOwnConnection(client)
  client.on('error', () => {})
  const cancel = env.timers.after(LOOK_MS_MAX, () => socket.destroy(new Error('it timed out')))
  try {
    await outsideScopes(() => untraced(() => client.connect()))
    const results = [await untraced(() => client.query<{ sessions: string }>(LOOK))].flat()
    const [row] = results.flatMap(({ rows }) => rows)
    return new LockQueues(JSON.parse(row?.sessions ?? '[]'))
  } finally {
    void client.end().then(cancel, cancel)
  }
}
