/** The waits that cannot be simulated: pools, locks in PostgreSQL, sockets and the thread pool. */
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { Agent, createServer as createHttpServer, get } from 'node:http'
import {
  type AddressInfo,
  connect,
  createServer,
  type LookupFunction,
  type Server,
  type Socket,
} from 'node:net'
import type { Pool } from 'pg'
import type { Link, Stage } from './chain-link.ts'
import { fillThreadPool, type RealIo } from './real-io.ts'

const ignore = () => {}

/** The name of the culprit resolves to the server of the test, without a name server. */
const lookup: LookupFunction = (_, { all }, found) =>
  setImmediate(() =>
    all ? found(null, [{ address: '127.0.0.1', family: 4 }]) : found(null, '127.0.0.1', 4),
  )

export class RealLinks {
  readonly io: RealIo

  constructor(io: RealIo) {
    this.io = io
  }

  readonly links: Record<string, Link> = {
    pool: ({ here, inner, name, repeat }) => {
      const pool = this.io.pool(1)
      here.register(`${name}-holder`, () => inTransaction(pool, 'SELECT 1', () => inner(here)))
      repeat(() => here.call(`${name}-holder`))
      return () => run(pool, 'SELECT 1')
    },
    row: (stage) => this.#locking(stage, `UPDATE "${stage.name}" SET count = 1`),
    table: (stage) => this.#locking(stage, `LOCK "${stage.name}"`),
  }

  readonly ends: Record<string, Link> = {
    transaction: (stage) => {
      const other = this.#otherApplication('culprit')
      whenBroken(stage, () => run(other, `BEGIN; UPDATE "${stage.name}" SET count = 1`))
      return this.#writerOf(stage.name)
    },
    migration: (stage) => {
      whenBroken(stage, async () => {
        await run(this.#otherApplication('culprit'), `BEGIN; TABLE "${stage.name}"`)
        await run(this.#otherApplication('migrate'), `ALTER TABLE "${stage.name}" ADD note text`)
      })
      return this.#writerOf(stage.name)
    },
    connection: (stage) => {
      const pool = this.io.pool(1)
      stage.here.register('culprit', async () => void (await pool.connect()))
      whenBroken(stage, () => stage.here.call('culprit'))
      return () => run(pool, 'SELECT 1')
    },
    greeting: ({ isBroken }) => this.#conversation(isBroken, () => false),
    answer: ({ isBroken }) => this.#conversation(() => false, isBroken),
    agent: ({ isBroken }) => {
      let [open, ignored] = [0, 0]
      const to = this.#listen(
        createHttpServer((_, response) => (isBroken() ? ignored++ : response.end())),
      )
      const agent = new Agent({ maxSockets: 2 })
      this.io.busyChecks.push(() => Math.min(open, agent.maxSockets) > ignored)
      return async () => {
        open++
        const [response] = await once(get({ ...(await to), agent }), 'response')
        await once(response.resume(), 'end')
        open--
      }
    },
    threads: (stage) => {
      const { busyChecks, closers, server } = this.io
      let open = 0
      busyChecks.push(() => open > 0 && !stage.isBroken())
      whenBroken(stage, async () => closers.push(fillThreadPool(`${server.folder}/pipe`)))
      return async () => {
        open++
        await stat(server.folder)
        open--
      }
    },
  }

  /** It has another name for the server, so the nodes see it only as the database does. */
  #otherApplication(name: string): Pool {
    return this.io.pool(
      1,
      `${this.io.server.url.replace('127.0.0.1', 'localhost')}?application_name=${name}`,
    )
  }

  #writerOf(table: string): () => Promise<void> {
    const pool = this.io.pool(3)
    void run(pool, `CREATE TABLE public."${table}" AS SELECT 0 AS count`)
    return () => run(pool, `UPDATE "${table}" SET count = 2`)
  }

  #locking({ inner, name, repeat, there }: Stage, statement: string): () => Promise<void> {
    const pool = this.io.pool(1)
    there.register(`${name}-holder`, () => inTransaction(pool, statement, () => inner(there)))
    repeat(() => there.call(`${name}-holder`))
    return this.#writerOf(name)
  }

  #conversation(omitsGreeting: () => boolean, omitsAnswer: () => boolean): () => Promise<void> {
    let busy = 0
    this.io.busyChecks.push(() => busy > 0)
    const to = this.#listen(
      createServer((socket) => {
        if (omitsGreeting()) busy--
        else socket.write('220')
        socket.on('data', () => (omitsAnswer() ? busy-- : socket.write('250')))
      }),
    )
    return async () => {
      busy++
      const socket = connect(await to).on('error', ignore)
      await once(socket, 'data')
      socket.write('send')
      await once(socket, 'data')
      socket.end()
      busy--
    }
  }

  async #listen(server: Server) {
    this.io.closers.push(() => server.close())
    server.on('connection', (socket: Socket) => {
      socket.on('error', ignore)
      this.io.closers.push(() => socket.destroy())
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return { host: 'culprit.test', port: (server.address() as AddressInfo).port, lookup }
  }
}

async function run(pool: Pool, sql: string): Promise<void> {
  await pool.query(sql)
}

async function inTransaction(pool: Pool, sql: string, work: () => Promise<unknown>): Promise<void> {
  const client = await pool.connect()
  try {
    await client.query(`BEGIN; ${sql}`)
    await work()
  } finally {
    await client.query('COMMIT').finally(() => client.release())
  }
}

function whenBroken({ isBroken, repeat }: Stage, fault: () => Promise<unknown>): void {
  let injected: Promise<unknown> | undefined
  repeat(async () => {
    if (isBroken()) injected ??= fault()
    await injected
  })
}
