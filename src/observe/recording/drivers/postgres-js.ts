/**
 * Measures Postgres.js through its diagnostics channels. It publishes no event when a query or a
 * transaction gets its connection, but it writes that into the published object.
 */

import {
  currentScope,
  LinkedList,
  type ListHandle,
  type Patch,
  type WorkScope,
} from '../../../core/base/index.ts'
import type { CallOrigin } from '../calling-lines.ts'
import { type Caller, type EndOperation, UNRECORDED } from '../dependency-meters.ts'
import { listenTo } from '../listen-to.ts'
import type { RequestStep } from '../request-step.ts'
import { postgresAnswer } from './answers.ts'
import { type DriverWatch, driverServer } from './driver-watch.ts'
import { endWithError, postgresFailure } from './failures.ts'
import { findLineOfFailure } from './postgres-js-lines.ts'
import { QueryDetails } from './query-details.ts'

const MEASURED = Symbol('measured')
const FIELD = Symbol('field')
const DATABASES_MAX = 1_000
const UNKNOWN_SERVER = 'postgres'
/**
 * Observing a field costs more than all the rest of measuring a query. So a query is observed only
 * if it lasts about this long, and the wait of a faster one is worked out at its end.
 */
const OBSERVE_AFTER_MS = 10
/** The driver refuses these queries by itself, so they never ask for a connection. */
const MISUSES: ReadonlySet<unknown> = new Set([
  'UNDEFINED_VALUE',
  'UNSAFE_TRANSACTION',
  'TRANSACTION_ROLLED_BACK',
  'NOT_TAGGED_CALL',
  'MAX_PARAMETERS_EXCEEDED',
])

const queries = new QueryDetails('postgres')

interface Operation {
  readonly query?: string | null
  readonly database: string
  readonly host: string | null
  readonly port: number | null
  readonly connection: number | null
  /** When a query was sent, by `performance.now()`. A transaction has no such field. */
  readonly sent?: number | null
  readonly command?: string | null
  readonly count?: number | null
  readonly error?: { readonly code?: unknown }
  [MEASURED]?: MeasuredOperation
}

export function watchPostgresJs(watch: DriverWatch, patch: Patch): void {
  const servers = new Servers()
  const unobserved = new LinkedList<MeasuredOperation>()
  let timer: NodeJS.Timeout | undefined

  function observeAll(): void {
    timer = undefined
    for (const query of unobserved.values()) query.observe()
  }

  patch.onUndo(() => clearTimeout(timer))
  listenTo<Operation>(patch, 'tracing:postgres:connect:start', (one) =>
    watch.noteServer(servers.learn(one)),
  )
  // The pool has just opened a socket, in the context of the operation that needs it.
  listenTo<Operation>(patch, 'tracing:postgres:connect:end', (one) => {
    const traced = [...unobserved.values(), ...servers.waiting].filter(({ waitStep }) => waitStep)
    const first = traced.find((operation) => operation.waitsIn(currentScope()))
    if (first === undefined) return
    watch.connections.waitFor(servers.learn(one), first.waitStep)
    first.waitStep = undefined
  })
  listenTo<Operation>(patch, 'tracing:postgres:connect:error', (one) => servers.failed(one))
  listenTo<Operation>(patch, 'tracing:postgres:query:start', (one) => {
    const caller = watch.caller()
    caller.origin?.expectPromise()
    one[MEASURED] = new MeasuredOperation(one, caller, servers, unobserved)
    timer ??= setTimeout(observeAll, OBSERVE_AFTER_MS).unref()
  })
  listenTo<Operation>(patch, 'tracing:postgres:transaction:start', (one) => {
    one[MEASURED] = new MeasuredOperation(one, watch.caller(), servers, unobserved)
    one[MEASURED].observe()
  })
  listenTo<Operation>(patch, 'tracing:postgres:query:asyncStart', (one) => {
    one[MEASURED]?.end()
    if (one.error) findLineOfFailure(one.error, one[MEASURED]?.origin)
  })
  listenTo<Operation>(patch, 'tracing:postgres:transaction:asyncStart', (one) =>
    one[MEASURED]?.end(),
  )
}

interface Database extends Pick<Operation, 'host' | 'port'> {
  readonly name: string
  /** Whether several servers have a database of this name, as a primary and its replica do. */
  readonly isShared: boolean
}

/** Until an operation has a connection, it names only its database. */
class Servers {
  /** The connections of open transactions. Their queries do not wait for the pool. */
  readonly held = new Set<number | null>()
  /** The traced transactions that have no connection yet. New queries are listed elsewhere. */
  readonly waiting = new Set<MeasuredOperation>()
  readonly #databases = new Map<string, Database>()
  readonly #ofErrors = new WeakMap<object, string>()

  /** Returns the server of an operation that has a connection. */
  learn({ database, host, port }: Operation): string {
    const known = this.#databases.get(database)
    if (known?.host === host && known.port === port) return known.name
    if (this.#databases.size >= DATABASES_MAX) this.#databases.clear()
    const name = driverServer(host, port, UNKNOWN_SERVER)
    this.#databases.set(database, { host, port, name, isShared: known !== undefined })
    return name
  }

  /** Notes a failure to connect, whose error then fails the operations that wait. */
  failed(attempt: Operation): void {
    this.#ofErrors.set(Object(attempt.error), this.learn(attempt))
  }

  /** Returns the server of an operation without a connection, but only if it is certain. */
  awaitedBy({ database, error }: Operation): string {
    const known = this.#databases.get(database)
    const ofDatabase = known === undefined || known.isShared ? UNKNOWN_SERVER : known.name
    return (error && this.#ofErrors.get(error)) ?? ofDatabase
  }
}

/** A query or a transaction, which first waits for a connection and then uses it. */
class MeasuredOperation {
  /** The step of the wait in a trace, until the pool opens a connection for this operation. */
  waitStep: RequestStep | undefined
  readonly #operation: Operation
  readonly #isTransaction: boolean
  readonly #caller: Caller
  readonly #servers: Servers
  readonly #unobserved: LinkedList<MeasuredOperation>
  readonly #entry: ListHandle
  readonly #endWait: EndOperation
  #endUse: EndOperation | undefined

  constructor(
    operation: Operation,
    caller: Caller,
    servers: Servers,
    unobserved: LinkedList<MeasuredOperation>,
  ) {
    this.#operation = operation
    this.#isTransaction = operation.sent === undefined
    this.#caller = caller
    this.#servers = servers
    this.#unobserved = unobserved
    this.#entry = unobserved.add(this)
    const details = caller.origin && {
      onStep: (step: RequestStep): void => {
        this.waitStep = step
        if (this.#isTransaction) servers.waiting.add(this)
      },
    }
    this.#endWait = caller.begin(servers.awaitedBy(operation), 'acquire', details)
  }

  get origin(): CallOrigin | undefined {
    return this.#caller.origin
  }

  waitsIn(scope: WorkScope | undefined): boolean {
    return this.#caller.scope === scope && this.#operation.connection === null
  }

  /** Ends the wait as soon as there is a connection. */
  observe(): void {
    this.#unobserved.remove(this.#entry)
    const field = this.#isTransaction ? 'port' : 'sent'
    if (this.#operation[field] === null) onceSet(this.#operation, field, () => this.#connected())
    else this.#connected()
  }

  end(): void {
    const { command, connection, count, error, sent } = this.#operation
    if (this.#unobserved.remove(this.#entry) && sent !== null) this.#connected()
    if (this.#endUse === undefined) {
      this.#servers.waiting.delete(this)
      const failure = MISUSES.has(error?.code) ? UNRECORDED : postgresFailure(error)
      this.#endWait(failure, { name: this.#servers.awaitedBy(this.#operation) })
    } else if (this.#isTransaction) {
      this.#servers.held.delete(connection)
      this.#endUse()
    } else if (error) endWithError(this.#endUse, error, postgresFailure)
    else this.#endUse(undefined, undefined, postgresAnswer(command, count))
  }

  #connected(): void {
    const { connection, query, sent } = this.#operation
    const { held, waiting } = this.#servers
    if (this.#isTransaction) waiting.delete(this)
    const name = this.#servers.learn(this.#operation)
    const details = {
      name,
      agoMs: sent ? performance.now() - sent : 0,
      isQuery: !this.#isTransaction,
      summary: queries.summary(query),
      statement: queries.text(this.#caller, query),
    }
    const isInTransaction = !this.#isTransaction && held.has(connection)
    this.#endWait(isInTransaction ? UNRECORDED : undefined, details)
    if (this.#isTransaction) held.add(connection)
    this.#endUse = this.#caller.begin(name, this.#isTransaction ? 'hold' : 'request', details)
  }
}

interface Observed {
  [FIELD]: { value: unknown; readonly listener: () => void }
}

/** All operations share these accessors, because V8 is slow to install new ones on each object. */
const OBSERVED_FIELD = {
  get(this: Observed) {
    return this[FIELD].value
  },
  set(this: Observed, value: unknown) {
    const field = this[FIELD]
    const isFirst = field.value === null
    field.value = value
    if (isFirst) field.listener()
  },
}

function onceSet(operation: Operation, field: 'port' | 'sent', listener: () => void): void {
  const observed = operation as Operation & Observed
  observed[FIELD] = { value: operation[field], listener }
  Object.defineProperty(operation, field, OBSERVED_FIELD)
}
