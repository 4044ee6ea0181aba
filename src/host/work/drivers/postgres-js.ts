/**
 * Measures Postgres.js through its diagnostics channels. It publishes no event when a query or a
 * transaction gets its connection, but it writes that into the published object.
 */
import { type EndOperation, UNRECORDED } from '../dependency-meters.ts'
import { type DriverWatch, serverName } from './driver-watch.ts'
import { postgresFailure } from './failures.ts'

const END = Symbol('end')
const FIELD = Symbol('field')
const DATABASES_MAX = 1_000
/** The driver refuses these queries by itself, so they never ask for a connection. */
const MISUSES: ReadonlySet<unknown> = new Set([
  'UNDEFINED_VALUE',
  'UNSAFE_TRANSACTION',
  'TRANSACTION_ROLLED_BACK',
  'NOT_TAGGED_CALL',
  'MAX_PARAMETERS_EXCEEDED',
])

interface Operation {
  readonly database: string
  readonly host: string | null
  readonly port: number | null
  readonly connection: number | null
  readonly sent?: number | null
  readonly error?: { readonly code?: unknown }
  [END]?: () => void
}

export function watchPostgresJs(watch: DriverWatch): void {
  /**
   * Until an operation has a connection, its server is taken to be the last one of its database.
   */
  const servers = new Map<string, Pick<Operation, 'host' | 'port'> & { readonly name: string }>()
  /** The connections of open transactions. Their queries do not wait for the pool. */
  const held = new Set<number | null>()

  function learnServer({ database, host, port }: Operation): string {
    const known = servers.get(database)
    if (known?.host === host && known.port === port) return known.name
    if (servers.size >= DATABASES_MAX) servers.clear()
    const name = serverName(host, port, 'postgres')
    servers.set(database, { host, port, name })
    return name
  }

  function began(operation: Operation, isTransaction: boolean): void {
    const caller = watch.caller()
    const likelyServer = () => servers.get(operation.database)?.name ?? 'postgres'
    const endWait = caller.begin(likelyServer(), 'acquire')
    let end: EndOperation | undefined
    onceSet(operation, isTransaction ? 'port' : 'sent', () => {
      const name = learnServer(operation)
      const isInTransaction = !isTransaction && held.has(operation.connection)
      endWait(isInTransaction ? UNRECORDED : undefined, name)
      if (isTransaction) held.add(operation.connection)
      end = caller.begin(name, isTransaction ? 'hold' : undefined)
    })
    const ended = (): void => {
      const { connection, error } = operation
      if (end === undefined)
        endWait(MISUSES.has(error?.code) ? UNRECORDED : postgresFailure(error), likelyServer())
      else if (isTransaction) {
        held.delete(connection)
        end()
      } else end(error && postgresFailure(error))
    }
    operation[END] = ended
  }

  watch.listen('tracing:postgres:connect:start', learnServer)
  watch.listen<Operation>('tracing:postgres:query:start', (one) => began(one, false))
  watch.listen<Operation>('tracing:postgres:transaction:start', (one) => began(one, true))
  for (const channel of ['query', 'transaction'])
    watch.listen<Operation>(`tracing:postgres:${channel}:asyncStart`, (one) => one[END]?.())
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
