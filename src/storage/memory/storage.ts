/**
 * Storage that ends with its process. The data stands apart from the storage, so that a simulated
 * node finds it again when it starts anew.
 */
import { answerOf, askedStores, type Call, calledStores } from '../calls.ts'
import { storageClosed } from '../errors.ts'
import type { Storage, Stores } from '../storage.ts'
import { createKeyValueMap, type KeyValueData } from './key-values.ts'
import { createLogMap, type LogData } from './logs.ts'
import { MemoryQueues, type QueueData } from './queues.ts'

export interface MemoryData {
  readonly keys: KeyValueData
  readonly logs: LogData
  readonly queues: QueueData
}

export function createMemoryData(): MemoryData {
  return { keys: new Map(), logs: new Map(), queues: new Map() }
}

/** @param check called before each call of a store; what it throws is the answer */
export function openMemoryStorage(
  data: MemoryData = createMemoryData(),
  check: (call: Call) => void = () => {},
): Storage {
  const keys = createKeyValueMap(data.keys)
  const stores: Stores = {
    keys,
    logs: createLogMap(data.logs),
    queues: new MemoryQueues(data.queues, keys),
  }
  let isClosed = false

  function call(call: Call): unknown {
    if (isClosed) throw storageClosed()
    check(call)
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
