/** Records the operations of a node's storage, and reports how full it is. */
import { type Clock, isThenable } from '../../core/base/index.ts'
import { isNothingToReplace, type Outcome } from '../../core/storage/index.ts'
import type { WorkMeter, WorkTable } from '../../core/telemetry/index.ts'
import { errorLine, type ResourceReading } from '../../core/wire/index.ts'
import type { LocalQueueStorage, QueueStorage } from '../../jobs/storage/index.ts'

/** Returns a storage that behaves like the given one. Its operations are named `STORE.METHOD`. */
export function measuredStorage(
  storage: QueueStorage,
  clock: Clock,
  work: WorkTable,
): QueueStorage {
  if (!(storage.cluster ?? storage).isDurable) return storage
  const measured = <T extends object>(name: string, store: T): PropertyDescriptor => ({
    value: measuredStore(name, store, clock, work),
  })
  const { cluster, journal } = storage
  work.addResources('shared' in storage ? () => [storage.pool()] : sizeReader(storage))
  return Object.create(storage, {
    keys: measured('keys', storage.keys),
    logs: measured('logs', storage.logs),
    ...(cluster && {
      cluster: {
        value: Object.create(cluster, {
          keys: measured('keys', cluster.keys),
          logs: measured('logs', cluster.logs),
        }),
      },
    }),
    ...('shared' in storage
      ? { shared: measured('queues', storage.shared) }
      : { queues: measured('queues', storage.queues) }),
    ...(journal && {
      journal: {
        value: async (name: string) => {
          const opened = await journal(name)
          const trouble = { value: () => opened.trouble() }
          return Object.create(opened, { logs: measured('journal', opened.logs), trouble })
        },
      },
    }),
  })
}

/** Measures every method of a store that returns a promise. */
function measuredStore<T extends object>(name: string, store: T, clock: Clock, work: WorkTable): T {
  const methods = new Map<string | symbol, unknown>()
  return new Proxy(store, {
    get(_store, key) {
      const known = methods.get(key)
      if (known !== undefined) return known
      const member: unknown = Reflect.get(store, key)
      if (typeof member !== 'function') return member
      const meter = work.meter('storage', `${name}.${String(key)}`)
      methods.set(key, measuredMethod(member.bind(store), meter, clock, key === 'addAll'))
      return methods.get(key)
    },
  })
}

/** @param resolvesWithOutcomes Whether the method reports its failures in its result. */
function measuredMethod(
  method: (...args: unknown[]) => unknown,
  meter: WorkMeter,
  clock: Clock,
  resolvesWithOutcomes: boolean,
) {
  const record = (startedMs: number, error: unknown): void => {
    const ms = clock.monotonic() - startedMs
    if (error === undefined || isNothingToReplace(error)) meter.done(ms)
    else meter.failed(errorLine(error), ms)
  }
  return (...args: unknown[]): unknown => {
    const startedMs = clock.monotonic()
    const answer = method(...args)
    if (isThenable(answer)) {
      answer.then(
        (value) =>
          record(
            startedMs,
            resolvesWithOutcomes ? firstError(value as Outcome<unknown>[]) : undefined,
          ),
        (error: unknown) => record(startedMs, error),
      )
    }
    return answer
  }
}

function firstError(outcomes: readonly Outcome<unknown>[]): unknown {
  return outcomes.find((outcome) => 'error' in outcome)?.error
}

/** The size is known only to the storage's thread, so each reading is one interval old. */
function sizeReader(storage: LocalQueueStorage): () => readonly ResourceReading[] {
  let latest: readonly ResourceReading[] = []
  return () => {
    storage.status().then(
      ({ bytes, bytesMax }) => {
        latest = [{ resource: 'storage_bytes', used: bytes, limit: bytesMax }]
      },
      () => {
        latest = []
      },
    )
    return latest
  }
}
