/**
 * Detects storage left by processes that a machine no longer runs. Starting without those processes
 * would silently leave their messages undelivered.
 */
import { join } from 'node:path'
import { type StorageSettings, storageDirectory } from '../../../cluster/persistence/index.ts'
import { processDirectories } from '../../../core/storage/index.ts'
import { ProcessesError } from '../../host/index.ts'

/**
 * @param count The number of processes that run now, or 1 for a standalone node.
 * @throws {ProcessesError} If there is storage for a process with a higher number.
 */
export function refuseLeftStorage(settings: StorageSettings, count: number): void {
  if (settings.persistenceConfig?.mode !== 'sqlite') return
  const directory = storageDirectory(settings)
  const left = processDirectories(directory).filter(({ number }) => number > count)
  if (left.length === 0) return
  const needed = Math.max(...left.map(({ number }) => number))
  const folders = left.map(({ name }) => name).join(', ')
  throw new ProcessesError(
    `${join(directory, folders)} holds the state of processes that would not run now. Start with --processes ${needed}. To run fewer, let consumers empty the queues of each process (mpreg queue list shows them), delete them (mpreg queue delete), stop, and move that state out of ${directory}`,
  )
}
