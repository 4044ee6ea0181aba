/**
 * Runs the SQLite stores without their worker thread, which takes longer to start than most tests
 * take to run.
 */

import { StorageError } from '../../../src/core/storage/index.ts'
import { askedStores, type Call, calledStores } from '../../../src/jobs/storage/calls.ts'
import type { LocalQueueStorage } from '../../../src/jobs/storage/index.ts'
import type { SqliteOptions } from '../../../src/node/storage/index.ts'
import { openEngine } from '../../../src/node/storage/sqlite/engine.ts'

/** @throws StorageError If the storage cannot be opened. */
export function openInThread(options: SqliteOptions): LocalQueueStorage {
  const engine = openEngine(options)
  let isClosed = false

  function run(calls: readonly Call[]): ReturnType<typeof engine.run> {
    if (isClosed) throw new StorageError('storage_closed', 'the storage is closed')
    const answers = engine.run(calls)
    engine.tidy()
    return answers
  }

  function call(asked: Call): unknown {
    const [answer] = run([asked])
    if (answer === undefined || 'error' in answer) throw answer?.error
    return answer.value
  }

  return {
    ...askedStores(
      async (asked) => call(asked),
      async (calls) => run(calls),
    ),
    path: engine.path,
    remarks: engine.remarks,
    isDurable: true,
    now: calledStores(call),
    opened: Promise.resolve(),
    status: async () => engine.status(),
    async close() {
      if (!isClosed) engine.close()
      isClosed = true
    },
  }
}
