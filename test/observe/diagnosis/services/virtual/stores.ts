/**
 * The database and Redis in virtual time. Each client tells the product's meters what the wrappers
 * of `pg` and ioredis tell them. No server can be asked who holds a lock.
 */
import { currentScope } from '../../../../../src/core/base/index.ts'
import { WAIT_FOR_CONNECTION } from '../../../../../src/core/wire/index.ts'
import type { Caller } from '../../../../../src/observe/recording/dependency-meters.ts'
import { pgAnswer, redisAnswer } from '../../../../../src/observe/recording/drivers/answers.ts'
import {
  endWithError,
  postgresFailure,
  redisFailure,
} from '../../../../../src/observe/recording/drivers/failures.ts'
import { QueryDetails } from '../../../../../src/observe/recording/drivers/query-details.ts'
import { RedisCommands } from '../../../../../src/observe/recording/drivers/redis-commands.ts'
import { noteProduct } from '../../../../../src/observe/recording/drivers/server-products.ts'
import { type Connection, POOL } from '../program.ts'
import type { StoreFault } from '../steps.ts'
import { ADDRESSES, USUAL_MS } from '../system.ts'
import { about, sleep, type VirtualProcess } from './process.ts'

export class StoreClients {
  readonly #process: VirtualProcess
  readonly #faults: readonly StoreFault[]
  readonly #queries = new QueryDetails('postgres')
  readonly #commands = new RedisCommands()
  readonly #waiting = new Set<() => void>()
  #free: number = POOL.size

  /** @param faults The list grows as the faults begin. */
  constructor(process: VirtualProcess, faults: readonly StoreFault[]) {
    this.#process = process
    this.#faults = faults
    noteProduct(ADDRESSES.database, 'postgres')
    noteProduct(ADDRESSES.redis, 'redis')
  }

  async connect(): Promise<Connection> {
    const caller = this.#caller()
    const end = caller.begin(ADDRESSES.database, 'acquire', { pool: this })
    try {
      await this.#acquire()
    } catch (error) {
      end(postgresFailure(error))
      throw error
    }
    end()
    const connection: Connection = {
      query: (statement) => this.#query(connection, statement),
      release: () => {
        endHold()
        this.#release()
      },
    }
    const endHold = caller.begin(ADDRESSES.database, 'hold', { pool: this, connection })
    return connection
  }

  async readRedis(): Promise<void> {
    const { env } = this.#process
    const isDown = this.#faults.some(({ is }) => is === 'redisDown')
    const waitsFor = () => (isDown ? WAIT_FOR_CONNECTION : undefined)
    const server = { name: ADDRESSES.redis, waitsFor }
    const end = this.#commands.begin(this, { name: 'get' }, this.#caller(), server)
    if (isDown) {
      const error = new Error("Stream isn't writeable and enableOfflineQueue options is false")
      endWithError(end, error, redisFailure)
      throw error
    }
    const delayMs = this.#faults.reduce((ms, one) => ms + (one.is === 'slowRedis' ? one.ms : 0), 0)
    await sleep(env, about(env, USUAL_MS.redis) + delayMs)
    end(undefined, undefined, redisAnswer('get', null))
  }

  #caller(): Caller {
    return this.#process.meters.dependencies.callerIn(currentScope())
  }

  async #acquire(): Promise<void> {
    if (this.#free > 0) return void this.#free--
    const turn = Promise.withResolvers<void>()
    this.#waiting.add(turn.resolve)
    const cancel = this.#process.env.timers.after(POOL.timeoutMs, () => {
      this.#waiting.delete(turn.resolve)
      turn.reject(new Error('timeout exceeded when trying to connect'))
    })
    await turn.promise
    cancel()
  }

  #release(): void {
    const [next] = this.#waiting
    if (next === undefined) return void this.#free++
    this.#waiting.delete(next)
    next()
  }

  async #query(connection: Connection, statement: string): Promise<void> {
    const { env } = this.#process
    const caller = this.#caller()
    const end = caller.begin(ADDRESSES.database, 'request', {
      connection,
      isQuery: true,
      summary: this.#queries.summary(statement),
      statement: this.#queries.text(caller, statement),
    })
    const faults = this.#faults.filter((one) => !('table' in one) || statement.includes(one.table))
    if (faults.some(({ is }) => is === 'lockedTable')) await new Promise(() => {})
    if (faults.some(({ is }) => is === 'droppedColumn')) {
      await sleep(env, 1)
      const fields = { code: '42703', severity: 'ERROR' }
      const error = Object.assign(new Error('column "amount" does not exist'), fields)
      endWithError(end, error, postgresFailure)
      throw error
    }
    const delayMs = faults.reduce(
      (ms, one) => ms + (one.is === 'slowTable' || one.is === 'slowDatabase' ? one.ms : 0),
      0,
    )
    await sleep(env, about(env, USUAL_MS.database) + delayMs)
    end(undefined, undefined, pgAnswer({ command: 'SELECT', rowCount: 1 }))
  }
}
