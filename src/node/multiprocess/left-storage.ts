/**
 * Storage of processes that a machine no longer has. A node that ran beside it would leave its
 * messages undelivered, unnoticed.
 */
import { join } from 'node:path'
import { processDirectories } from '../../storage/index.ts'
import { type StorageSettings, storageDirectory } from '../persistence/storage-directory.ts'
import { ProcessesError } from './errors.ts'

/**
 * @param count of the processes that run now; 1 for a node that runs alone.
 * @throws ProcessesError
 */
export function refuseLeftStorage(settings: StorageSettings, count: number): void {
  if (settings.persistenceConfig?.mode !== 'sqlite') return
  const directory = storageDirectory(settings)
  const left = processDirectories(directory).filter(({ number }) => number > count)
  if (left.length === 0) return
  const needed = Math.max(...left.map(({ number }) => number))
  const folders = left.map(({ name }) => name).join(', ')
  throw new ProcessesError(
    `${join(directory, folders)} holds the state of processes that would not run now. Start with --processes ${needed}. To run fewer, let consumers empty the queues of each process (mpreg queue list shows them), stop, and move that out of ${directory}`,
  )
}
