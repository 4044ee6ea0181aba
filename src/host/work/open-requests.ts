/**
 * Keeps the unfinished requests to dependencies, and says what they wait for. A wait for a pool
 * also names, as its `key`, the caller that has most of that pool's connections.
 */
import { LinkedList, type ListHandle, type WorkScope } from '../../base/index.ts'
import { type LevelReading, type OpenWork, openLevels } from '../../telemetry/index.ts'
import { WAIT_FOR_DEADLOCKED_POOL, WAIT_FOR_POOL, type WorkLabels } from '../../wire/index.ts'
import { RECEIVING, type RequestWait } from './outgoing-requests.ts'

/** `acquire` is the wait for a pooled connection, and `hold` lasts from then until its release. */
export type Operation = 'request' | 'acquire' | 'hold'

export interface OpenRequest extends OpenWork {
  readonly operation: Operation
  readonly scope: WorkScope | undefined
  readonly waitsFor: RequestWait | undefined
}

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

  /** Applications may hold a connection for as long as they like, so a hold is never open work. */
  levels(nowMs: number): LevelReading[] {
    const open = [...Map.groupBy(this.#open.values(), ({ name }) => name).values()].flatMap(
      (ofServer) => {
        const {
          acquire = [],
          hold = [],
          request = [],
        } = Object.groupBy(ofServer, (one) => one.operation)
        const ofPool = labelsOfPool(acquire, hold)
        return [
          ...request.flatMap(withReason),
          ...acquire.map((one) => ({ ...one, labels: { ...one.labels, ...ofPool } })),
        ]
      },
    )
    return openLevels('dependency', open, nowMs)
  }
}

function withReason({ labels, name, sinceMs, waitsFor }: OpenRequest): OpenWork[] {
  const reason = waitsFor?.()
  return reason === RECEIVING ? [] : [{ name, sinceMs, labels: { ...labels, reason } }]
}

function labelsOfPool(waits: readonly OpenRequest[], holds: readonly OpenRequest[]): WorkLabels {
  const waiting = new Set(waits.map(({ scope }) => scope))
  const isDeadlocked =
    holds.length > 0 && holds.every(({ scope }) => scope !== undefined && waiting.has(scope))
  const [key] =
    [...Map.groupBy(holds, ({ labels }) => labels.caller)].find(
      ([, own]) => own.length > holds.length / 2,
    ) ?? []
  return { reason: isDeadlocked ? WAIT_FOR_DEADLOCKED_POOL : WAIT_FOR_POOL, key }
}
