/**
 * The connections of a node to one server. They open on demand and close when they are idle. One of
 * them is reserved: it stays open, listens for notifications, and takes no ordinary statement. A
 * pool can also begin with a single connection for everything, until it is told to expand.
 *
 * The driver's own pool can neither reserve a connection nor change its size, and it fails a
 * statement when the server refuses a further connection.
 */
import { storageClosed } from '../errors.ts'
import type { PostgresConnection } from './connection.ts'
import { isFull } from './postgres-error.ts'

/**
 * `work` never gets the reserved connection. The other two may have any connection, and are served
 * first, heartbeats before leases.
 */
export type Urgency = 'heartbeat' | 'lease' | 'work'

export interface PoolDeps {
  open(): Promise<PostgresConnection>
  /** The number of connections that the pool may have now. It is at least 2. */
  limit(): number
  /** Prepares a connection that has become the reserved one. */
  onReserved(connection: PostgresConnection): void
  /** If true, it has one connection and reserves none, until {@link ConnectionPool.expand}. */
  readonly isSingle?: boolean
}

interface Waiter {
  readonly sinceMs: number
  resolve(connection: PostgresConnection): void
  reject(error: unknown): void
}

/**
 * No connection became free in time. The cause is the server's latest refusal, if there was one.
 */
export class PoolTimeoutError extends Error {}

const URGENCIES: readonly Urgency[] = ['heartbeat', 'lease', 'work']
const IDLE_MS = 10_000
/** A statement fails if none of its urgency has got a connection for this long. */
const WAIT_MS = 5_000
/** The pause after a failed attempt, in a pool that lacks one of its first two connections. */
const REDIAL_MS = 250
/** The same for further connections, which only make the node faster. */
const GROW_AGAIN_MS = 5_000
/** An attempt that takes this long no longer holds back the next one. */
const SLOW_DIAL_MS = 1_000
/**
 * The pool grows once callers have waited this long in total between two reviews. The timers of an
 * idle node often fire together, and their statements can share one connection.
 */
const GROW_AFTER_MS = 25
/**
 * A pool whose load stays below this for {@link IDLE_MS} needs only one connection for its work.
 */
const QUIET_LOAD = 0.25
/** The weight of the latest review in the average load. */
const LOAD_WEIGHT = 0.1

export class ConnectionPool {
  readonly #deps: PoolDeps
  readonly #all = new Set<PostgresConnection>()
  /** The free connections besides the reserved one. The one that was used last comes last. */
  readonly #idle: { readonly connection: PostgresConnection; readonly sinceMs: number }[] = []
  #reserved: PostgresConnection | undefined
  #isReservedFree = false
  readonly #waiters: Record<Urgency, Waiter[]> = { heartbeat: [], lease: [], work: [] }
  /** When a statement of each urgency last got a connection. */
  readonly #servedMs: Record<Urgency, number> = { heartbeat: 0, lease: 0, work: 0 }
  #dials = 0
  #dialledMs = 0
  #failure: { readonly atMs: number; readonly error: unknown } | undefined
  readonly #timer = setInterval(() => this.#review(), REDIAL_MS)
  #growTimer: NodeJS.Timeout | undefined
  #reviewedMs = performance.now()
  /** The times of all callers since the latest review, as of `atMs`. */
  #spent = { atMs: this.#reviewedMs, waitingMs: 0, workingMs: 0 }
  #busyMs = this.#reviewedMs
  #load = 0
  #ended: PromiseWithResolvers<void> | undefined
  #isSingle: boolean
  #onDialled: (() => void) | undefined

  constructor(first: PostgresConnection, deps: PoolDeps) {
    this.#deps = deps
    this.#isSingle = deps.isSingle === true
    this.#adopt(first)
  }

  /** The number of connections in use, plus the callers that wait for one. */
  get used(): number {
    const free = this.#idle.length + Number(this.#isReservedFree)
    return this.#all.size - free + this.#waiting
  }

  /** The average number of callers that wait or have an ordinary connection, over a few seconds. */
  get load(): number {
    return this.#load
  }

  /** The caller must pass the connection to {@link release}. */
  acquire(urgency: Urgency): Promise<PostgresConnection> | PostgresConnection {
    if (this.#ended !== undefined) throw storageClosed()
    this.#account()
    const free = this.#take(urgency)
    if (free !== undefined) return free
    return new Promise((resolve, reject) => {
      this.#waiters[urgency].push({ sinceMs: performance.now(), resolve, reject })
      this.#dialIfNeeded()
    })
  }

  release(connection: PostgresConnection, isBroken = false): void {
    if (!this.#all.has(connection)) return
    this.#account()
    const isReserved = connection === this.#reserved
    if (isBroken || (!isReserved && this.#all.size > this.#deps.limit())) this.#drop(connection)
    else if (isReserved) this.#isReservedFree = true
    else this.#idle.push({ connection, sinceMs: performance.now() })
    this.#serve()
  }

  /**
   * Opens the reserved connection of a pool that has only one, and lets the pool grow. It resolves
   * once the attempt to connect has ended or has turned out to be slow. If that fails, the pool
   * goes on trying.
   */
  async expand(): Promise<void> {
    if (!this.#isSingle) return
    this.#isSingle = false
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#onDialled = resolve
    const timer = setTimeout(resolve, SLOW_DIAL_MS)
    this.#serve()
    await promise
    clearTimeout(timer)
  }

  /** Lets the statements finish that run or wait, and closes all connections. */
  end(): Promise<void> {
    this.#ended ??= Promise.withResolvers()
    this.#serve()
    return this.#ended.promise
  }

  get #waiting(): number {
    const { heartbeat, lease, work } = this.#waiters
    return heartbeat.length + lease.length + work.length
  }

  /** Adds up the time since the previous call. It must run before the number of callers changes. */
  #account(): void {
    const [spent, nowMs] = [this.#spent, performance.now()]
    const working = this.#all.size - this.#idle.length - Number(this.#reserved !== undefined)
    spent.waitingMs += (nowMs - spent.atMs) * this.#waiting
    spent.workingMs += (nowMs - spent.atMs) * working
    spent.atMs = nowMs
  }

  #take(urgency: Urgency): PostgresConnection | undefined {
    if (urgency === 'work' || !this.#isReservedFree) return this.#idle.pop()?.connection
    this.#isReservedFree = false
    return this.#reserved
  }

  #serve(): void {
    this.#account()
    const spare = this.#reserved === undefined && this.#all.size > 1 && this.#idle.pop()
    if (spare) this.#reserve(spare.connection)
    for (const urgency of URGENCIES) {
      const waiters = this.#waiters[urgency]
      while (waiters.length > 0) {
        const free = this.#take(urgency)
        if (free === undefined) break
        this.#servedMs[urgency] = performance.now()
        waiters.shift()?.resolve(free)
      }
    }
    if (this.#ended === undefined || this.used > 0) return this.#dialIfNeeded()
    clearInterval(this.#timer)
    const last = [...this.#all]
    this.#all.clear()
    this.#idle.length = 0
    this.#isReservedFree = false
    if (last.length === 0) return this.#ended.resolve()
    this.#ended.resolve(Promise.all(last.map((one) => one.end())).then(() => {}))
  }

  #dialIfNeeded(): void {
    const lacksReserved =
      this.#reserved === undefined && this.#ended === undefined && !this.#isSingle
    if (this.#waiting === 0 && !lacksReserved) return
    if (this.#all.size + this.#dials >= (this.#isSingle ? 1 : this.#deps.limit())) return
    if (!lacksReserved && this.#hasWorker && this.#spent.waitingMs < GROW_AFTER_MS)
      return this.#growLater()
    const nowMs = performance.now()
    if (this.#dials > 0 && nowMs - this.#dialledMs < SLOW_DIAL_MS) return
    if (nowMs - (this.#failure?.atMs ?? Number.NEGATIVE_INFINITY) < this.#pauseMs) return
    this.#dials++
    this.#dialledMs = nowMs
    this.#deps.open().then(
      (connection) => {
        this.#dials--
        this.#failure = undefined
        this.#busyMs = performance.now()
        this.#adopt(connection)
        this.#serve()
        this.#onDialled?.()
      },
      (error: unknown) => {
        this.#dials--
        this.#dialFailed(error)
        this.#onDialled?.()
      },
    )
  }

  #growLater(): void {
    this.#growTimer ??= setTimeout(() => {
      this.#growTimer = undefined
      if (this.#waiting > 0) this.#serve()
    }, GROW_AFTER_MS).unref()
  }

  /** The time between a failed attempt to connect and the next one. */
  get #pauseMs(): number {
    if (this.#reserved !== undefined && this.#hasWorker) return GROW_AGAIN_MS
    // A caller learns at once that the server is down, or that it is back.
    const isUrgent = this.#waiting > 0 && !this.#hasWorker && !isFull(this.#failure?.error)
    return isUrgent ? 0 : REDIAL_MS
  }

  get #hasWorker(): boolean {
    return this.#all.size > Number(this.#reserved !== undefined)
  }

  /** Callers go on waiting if the node has a connection for them, or if the server is only full. */
  #dialFailed(error: unknown): void {
    this.#failure = { atMs: performance.now(), error }
    if (!isFull(error) && !this.#hasWorker) {
      for (const urgency of this.#reserved === undefined ? URGENCIES : (['work'] as const))
        for (const { reject } of this.#waiters[urgency].splice(0)) reject(error)
    }
    if (this.#ended !== undefined) this.#serve()
  }

  #adopt(connection: PostgresConnection): void {
    const lost = (): void => {
      this.#drop(connection)
      this.#serve()
    }
    connection.client.on('error', lost).on('end', lost)
    this.#all.add(connection)
    if (this.#reserved === undefined && !this.#isSingle) this.#reserve(connection)
    else this.#idle.push({ connection, sinceMs: performance.now() })
  }

  #reserve(connection: PostgresConnection): void {
    this.#reserved = connection
    this.#isReservedFree = true
    this.#deps.onReserved(connection)
  }

  #drop(connection: PostgresConnection): void {
    if (!this.#all.delete(connection)) return
    const at = this.#idle.findIndex((one) => one.connection === connection)
    if (at !== -1) this.#idle.splice(at, 1)
    if (connection === this.#reserved) {
      this.#reserved = undefined
      this.#isReservedFree = false
    }
    void connection.end()
  }

  /** Closes idle connections, and fails the callers that have waited in vain. */
  #review(): void {
    this.#account()
    const { atMs: nowMs, waitingMs, workingMs } = this.#spent
    const passedMs = Math.max(1, nowMs - this.#reviewedMs)
    this.#reviewedMs = nowMs
    // The event loop was blocked, and answers that have arrived meanwhile are still unread.
    if (passedMs > WAIT_MS / 2) for (const urgency of URGENCIES) this.#servedMs[urgency] = nowMs
    else this.#load += LOAD_WEIGHT * ((waitingMs + workingMs) / passedMs - this.#load)
    if (this.#load >= QUIET_LOAD) this.#busyMs = nowMs
    for (const { connection, sinceMs } of [...this.#idle]) {
      const isUnneeded = nowMs - Math.min(sinceMs, this.#busyMs) >= IDLE_MS
      // The node keeps one connection for its work, because a full server might not give it back.
      if ((isUnneeded && this.#all.size > 2) || this.#all.size > this.#deps.limit())
        this.#drop(connection)
    }
    for (const urgency of URGENCIES) {
      const waiters = this.#waiters[urgency]
      const isOverdue = ({ sinceMs }: Waiter): boolean =>
        nowMs - Math.max(sinceMs, this.#servedMs[urgency]) >= WAIT_MS
      while (waiters[0] !== undefined && isOverdue(waiters[0])) {
        const message = `no connection became free within ${WAIT_MS / 1000} seconds`
        waiters.shift()?.reject(new PoolTimeoutError(message, { cause: this.#failure?.error }))
      }
    }
    this.#serve()
    this.#spent = { atMs: nowMs, waitingMs: 0, workingMs: 0 }
  }
}
