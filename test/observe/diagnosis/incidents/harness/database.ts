/** Starts a PostgreSQL server that ends with the calling process. */
import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'

const KEEPER = join(import.meta.dirname, 'database-keeper.ts')

/** Passes its arguments to `database-keeper.ts`. `ready` resolves with the URL that it sends. */
export function startDatabase(...words: string[]): {
  keeper: ChildProcess
  ready: Promise<string>
} {
  const keeper = spawn(process.execPath, [KEEPER, ...words], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  })
  const ready = new Promise<string>((resolve, reject) => {
    keeper.once('message', (url) => resolve(String(url)))
    keeper.once('exit', () => reject(new Error('PostgreSQL did not start')))
  })
  return { keeper, ready }
}
