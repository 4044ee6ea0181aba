/**
 * Keeps the unfinished requests to dependencies, and says what they wait for. A wait for a pool
 * also names, as its `key`, the caller that has most of that pool's connections.
 */
import { LinkedList, type ListHandle, type WorkScope } from '../../core/base/index.ts'
import {
  type LevelReading,
  OPEN_MS_MIN,
  type OpenWork,
  openLevels,
} from '../../core/telemetry/index.ts'
import {
  WAIT_FOR_BUSY_POOL,
  WAIT_FOR_DEADLOCKED_POOL,
  WAIT_FOR_POOL,
} from '../../core/wire/index.ts'
import { RECEIVING, type RequestWait } from './outgoing-requests.ts'

/** `acquire` is the wait for a pooled connection, and `hold` lasts from then until its release. */
export type Operation = 'request' | 'acquire' | 'hold'

export interface OpenRequest extends OpenWork {
  readonly operation: Operation
  readonly scope: WorkScope | undefined
  readonly waitsFor: RequestWait | undefined
  /** The driver's objects, if it shows them. They tell which operations belong together. */
  readonly pool?: object | undefined
  readonly connection?: DriverConnection | undefined
}

/** A client of `pg` knows the process that serves it. */
export type DriverConnection = object & { readonly processID?: number | null }

type OfServer = Partial<Record<Operation, readonly OpenRequest[]>>

/** A pool counts as deadlocked only after it has given out no connection for this long. */
const DEADLOCKED_MS = 10_000
/** Further requests are recorded when they end, but do not count as open. */
const OPEN_MAX = 10_000

export class OpenRequests {
  readonly #open = new LinkedList<OpenRequest>()

  add(request: OpenRequest): ListHandle | undefined {
    return this.#open.size < OPEN_MAX ? this.#open.add(request) : undefined
  }

  remove(handle: ListHandle | undefined): void {
    if (handle !== undefined) this.#open.remove(handle)
  }

  /** Returns the oldest first. */
  all(): OpenRequest[] {
    return this.#open.values()
  }

  /** Applications may hold a connection for as long as they like, so a hold is never open work. */
  levels(nowMs: number): LevelReading[] {
    const byServer = Map.groupBy(this.#open.values(), ({ name }) => name)
    const open = [...byServer.values()].flatMap((ofServer) => {
      const all = Object.groupBy(ofServer, ({ operation }) => operation)
      const { acquire = [], request = [] } = all
      const reason = reasonOfPool(all, nowMs)
      const key = mainHolderOf(all)
      return [
        ...request.flatMap(withReason),
        ...acquire.map((one) => ({ ...one, labels: { ...one.labels, reason, key } })),
      ]
    })
    return openLevels('dependency', open, nowMs)
  }
}

function withReason({ labels, name, sinceMs, waitsFor }: OpenRequest): OpenWork[] {
  const reason = waitsFor?.()
  return reason === RECEIVING ? [] : [{ name, sinceMs, labels: { ...labels, reason } }]
}

function reasonOfPool(all: OfServer, nowMs: number): string {
  const { hold = [], request = [] } = all
  const long = request.filter(({ sinceMs }) => nowMs - sinceMs > OPEN_MS_MIN)
  if (long.length >= Math.max(1, hold.length, request.length)) return WAIT_FOR_BUSY_POOL
  return isDeadlocked(all, nowMs) ? WAIT_FOR_DEADLOCKED_POOL : WAIT_FOR_POOL
}

/**
 * One caller may also run many queries side by side, and then both holds and waits. But its holds
 * keep ending, and it has asked for its other connections before it got these.
 */
function isDeadlocked({ acquire = [], hold = [], request }: OfServer, nowMs: number): boolean {
  if (request !== undefined || hold.length === 0) return false
  const waitsOf = Map.groupBy(acquire, ({ scope }) => scope)
  return hold.every(
    ({ scope, sinceMs }) =>
      scope !== undefined &&
      nowMs - sinceMs > DEADLOCKED_MS &&
      waitsOf.get(scope)?.some((wait) => wait.sinceMs >= sinceMs),
  )
}

/** A query of Postgres.js has no hold, so further requests stand for holders that are unknown. */
function mainHolderOf({ hold = [], request = [] }: OfServer): string | undefined {
  const byCaller = Map.groupBy(hold, ({ labels }) => labels.caller)
  const connections = Math.max(hold.length, request.length)
  return [...byCaller].find(([, own]) => own.length > connections / 2)?.[0]
}
