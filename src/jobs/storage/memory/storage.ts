/**
 * In-memory storage, which is lost when the process exits. The data is a separate object from the
 * storage, so that a simulated node can find it again after a restart.
 */

import { storageClosed } from '../../../core/storage/errors.ts'
import { createKeyValueMap, type KeyValueData } from '../../../core/storage/memory/key-values.ts'
import { createLogMap, type LogData } from '../../../core/storage/memory/logs.ts'
import { answerOf, askedStores, type Call, calledStores, callsIn } from '../calls.ts'
import { ChangeFence } from '../change-fence.ts'
import type { LocalQueueStorage, Stores } from '../queue-storage.ts'
import { type JobData, MemoryJobs } from './jobs.ts'
import { MemoryQueues, type QueueData } from './queues.ts'

export interface MemoryData {
  readonly keys: KeyValueData
  readonly logs: LogData
  readonly queues: QueueData
  readonly jobs: JobData
}

export function createMemoryData(): MemoryData {
  return { keys: new Map(), logs: new Map(), queues: new Map(), jobs: new Map() }
}

/**
 * Opens an in-memory storage.
 * @param check Runs before every store call. If it throws, the call fails with that error.
 */
export function openMemoryStorage(
  data: MemoryData = createMemoryData(),
  check: (call: Call) => void = () => {},
): LocalQueueStorage {
  const keys = createKeyValueMap(data.keys)
  const jobs = new MemoryJobs(data.jobs)
  const stores: Stores = {
    keys,
    jobs,
    logs: createLogMap(data.logs),
    queues: new MemoryQueues(data.queues, keys, jobs),
  }
  const fence = new ChangeFence()
  let isClosed = false

  function call(call: Call): unknown {
    if (isClosed) throw storageClosed()
    const refusal = fence.refusalOf(call)
    if (refusal !== undefined) throw refusal
    try {
      for (const one of callsIn(call)) check(one)
    } catch (error) {
      fence.failed(call, error)
      throw error
    }
    fence.succeeded(call)
    return answerOf(stores, call)
  }

  return {
    ...askedStores(async (asked) => call(asked)),
    path: undefined,
    isDurable: false,
    remarks: [],
    now: calledStores(call),
    opened: Promise.resolve(),
    status: async () => ({ bytes: 0, bytesMax: Number.POSITIVE_INFINITY }),
    async close() {
      isClosed = true
    },
  }
}
