/**
 * Gives a simulated node a real SQLite file, whose writes fail on demand. A statement fails with
 * the result code that SQLite has for the fault, and the storage's own code rolls back and
 * recovers. Calls wait for a millisecond of virtual time, so they share transactions as they do in
 * a thread.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import type { Env } from '../../../src/core/base/index.ts'
import { type Outcome, StorageError } from '../../../src/core/storage/index.ts'
import { askedStores, type Call, calledStores } from '../../../src/jobs/storage/calls.ts'
import type { LocalQueueStorage } from '../../../src/jobs/storage/index.ts'
import { type Engine, openEngine } from '../../../src/node/storage/sqlite/engine.ts'

export interface DiskFailure {
  /** A full disk still deletes and commits. An I/O error can hit any write. */
  readonly error: 'full' | 'io'
  /** The number of writes that succeed before the first one fails. */
  readonly afterWrites: number
  /** The share of the later writes that fail too. */
  readonly share: number
}

const ERRORS = {
  full: { statements: /^\s*(?:INSERT|UPDATE)/, errcode: 13, text: 'database or disk is full' },
  io: { statements: /^\s*(?:INSERT|UPDATE|DELETE|COMMIT)/, errcode: 778, text: 'disk I/O error' },
} as const

export class FailingDisk implements Disposable {
  /** The number of writes that have failed. */
  failures = 0
  readonly #directory = mkdtempSync(join(tmpdir(), 'mpreg-disk-'))
  readonly #env: Pick<Env, 'random' | 'timers'>
  #failure: DiskFailure | undefined
  #writesLeft = 0
  #engine: Engine | undefined
  #waiting: { readonly call: Call; settle(outcome: Outcome<unknown>): void }[] = []

  /** @param env That of a host which outlives the node. */
  constructor(env: Pick<Env, 'random' | 'timers'>) {
    this.#env = env
  }

  fail(failure: DiskFailure): void {
    this.#failure = failure
    this.#writesLeft = failure.afterWrites
  }

  repair(): void {
    this.#failure = undefined
  }

  /** Ends the storage as a kill does. The calls that have not been committed get no answer. */
  abandon(): void {
    this.#waiting = []
    this.#engine?.close()
    this.#engine = undefined
  }

  [Symbol.dispose](): void {
    this.abandon()
    rmSync(this.#directory, { recursive: true })
  }

  open(): LocalQueueStorage {
    const engine = this.#openEngine()
    this.#engine = engine
    const pass = (call: Call, settle: (outcome: Outcome<unknown>) => void): void => {
      if (this.#engine !== engine) throw new StorageError('storage_closed', 'the storage is closed')
      if (this.#waiting.push({ call, settle }) === 1)
        this.#env.timers.after(1, () => this.#commit())
    }
    const ask = (call: Call) =>
      new Promise((resolve, reject) =>
        pass(call, (one) => ('error' in one ? reject(one.error) : resolve(one.value))),
      )
    const block = (call: Call): unknown => {
      const outcomes: Outcome<unknown>[] = []
      pass(call, (outcome) => outcomes.push(outcome))
      this.#commit()
      const [outcome] = outcomes as [Outcome<unknown>]
      if ('error' in outcome) throw outcome.error
      return outcome.value
    }
    return {
      ...askedStores(ask),
      now: calledStores(block),
      path: engine.path,
      remarks: [],
      isDurable: true,
      opened: Promise.resolve(),
      status: async () => ({ bytes: 0, bytesMax: Number.POSITIVE_INFINITY }),
      close: async () => {
        if (this.#engine !== engine) return
        this.#commit()
        this.abandon()
      },
    }
  }

  #commit(): void {
    const group = this.#waiting.splice(0)
    if (group.length === 0) return
    const outcomes = this.#engine?.run(group.map(({ call }) => call)) ?? []
    for (const [at, outcome] of outcomes.entries()) group[at]?.settle(outcome)
  }

  /** The engine prepares its statements as it opens the file. */
  #openEngine(): Engine {
    const { prototype } = DatabaseSync
    const { prepare } = prototype
    const watch = (statement: StatementSync) => this.#watch(statement)
    prototype.prepare = function (this: DatabaseSync, sql: string) {
      return watch(prepare.call(this, sql))
    }
    try {
      const file = { directory: this.#directory, filename: 'mpreg.sqlite', node: 'n0' }
      return openEngine({ ...file, synchronous: 'OFF', writeAheadLog: true })
    } finally {
      prototype.prepare = prepare
    }
  }

  #watch(statement: StatementSync): StatementSync {
    const sql = statement.sourceSQL
    if (!ERRORS.io.statements.test(sql)) return statement
    for (const method of ['run', 'get', 'all'] as const) {
      const run = statement[method].bind(statement) as (...values: unknown[]) => unknown
      const watched = (...values: unknown[]) => {
        this.#beforeWrite(sql)
        return run(...values)
      }
      Object.assign(statement, { [method]: watched })
    }
    return statement
  }

  #beforeWrite(sql: string): void {
    if (this.#failure === undefined) return
    const { errcode, statements, text } = ERRORS[this.#failure.error]
    if (!statements.test(sql) || this.#writesLeft-- > 0) return
    if (this.#writesLeft < -1 && this.#env.random.next() >= this.#failure.share) return
    this.failures++
    throw Object.assign(new Error(text), { errcode })
  }
}
