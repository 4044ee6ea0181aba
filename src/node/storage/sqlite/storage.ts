/**
 * Storage in a SQLite file that a dedicated worker thread keeps open. SQLite blocks on the disk,
 * for milliseconds during checkpoints, and the worker lets the calling thread keep running in the
 * meantime.
 */
import { once } from 'node:events'
import { join } from 'node:path'
import { MessageChannel } from 'node:worker_threads'
import { runtimeHas } from '../../../core/platform/runtime.ts'
import { StorageError } from '../../../core/storage/errors.ts'
import type { OpenJournal } from '../../../core/storage/journal/journal.ts'
import { journalPath } from '../../../core/storage/journal/place.ts'
import { startThread } from '../../../core/storage/start-thread.ts'
import type { StorageStatus } from '../../../core/storage/storage.ts'
import { askedStores, calledStores } from '../../../jobs/storage/calls.ts'
import type { LocalQueueStorage } from '../../../jobs/storage/queue-storage.ts'
import type { OpenedFile, SqliteOptions } from './engine.ts'
import { GroupCommit } from './group-commit.ts'
import { askAfterIndexing, sharedScrubs } from './paced-work.ts'
import type { WorkerInit } from './worker.ts'

export type { SqliteOptions } from './engine.ts'

export function openSqliteStorage(options: SqliteOptions): LocalQueueStorage {
  const { port1: port, port2 } = new MessageChannel()
  const signal = new Int32Array(new SharedArrayBuffer(4))
  const announces = !runtimeHas('readsBesideListener')
  const init: WorkerInit = { options, port: port2, signal, announces }
  const script = new URL(
    import.meta.url.endsWith('.ts') ? './worker.ts' : './worker.js',
    import.meta.url,
  )
  const worker = startThread(script, init, port2)
  const group = new GroupCommit(port, signal, announces ? worker : undefined)
  const fail = (cause: unknown): void =>
    group.fail(
      new StorageError('storage_unavailable', 'the storage thread has ended: restart the node', {
        cause,
      }),
    )
  worker.on('error', fail)
  const ended = once(worker, 'exit').then(fail, fail)

  let file: OpenedFile = { path: join(options.directory, options.filename), remarks: [] }
  const opened = group.opened.then((found) => {
    file = found
  })
  opened.catch(() => {})

  const journals = new Map<string, Promise<OpenJournal>>()
  async function openJournal(name: string): Promise<OpenJournal> {
    // This rejects if the storage could not be opened or has been closed.
    await group.ask('status')
    // Most nodes use no journal, so the module is loaded on demand.
    const journal = await import('../../../core/storage/journal/journal.ts')
    return journal.openJournal(
      journalPath(file.path, name),
      options.synchronous === 'FULL' || options.synchronous === 'EXTRA',
    )
  }

  return {
    ...askedStores(askAfterIndexing(group), group.askAll.bind(group)),
    journal(name) {
      const known = journals.get(name) ?? openJournal(name)
      journals.set(name, known)
      return known
    },
    get path() {
      return file.path
    },
    get remarks() {
      return file.remarks
    },
    isDurable: true,
    now: calledStores(group.call.bind(group)),
    opened,
    status: () => group.ask('status') as Promise<StorageStatus>,
    rewriteFiles: sharedScrubs(group),
    async close() {
      // Close the journals first, because closing the database releases the directory lock.
      for (const journal of journals.values()) {
        await journal.then(
          (opened) => opened.close(),
          () => {},
        )
      }
      await group.close()
      await ended
    },
  }
}
