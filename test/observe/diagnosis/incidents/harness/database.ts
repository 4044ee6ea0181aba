/** Starts a PostgreSQL server or a pooler that ends with the calling process. */
import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'

interface KeptServer {
  readonly keeper: ChildProcess
  /** Resolves with the URL that the keeper sends. */
  readonly ready: Promise<string>
}

/** Passes its arguments to `database-keeper.ts`. */
export function startDatabase(...words: string[]): KeptServer {
  return startKeeper('PostgreSQL', 'database-keeper.ts', words)
}

/** Starts PgBouncer at `url`, with so many connections to the server at `serverUrl`. */
export function startPooler(url: string, serverUrl: string, connections: number): KeptServer {
  return startKeeper('PgBouncer', 'pooler-keeper.ts', [url, serverUrl, String(connections)])
}

function startKeeper(server: string, file: string, words: readonly string[]): KeptServer {
  const keeper = spawn(process.execPath, [join(import.meta.dirname, file), ...words], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  })
  const ready = new Promise<string>((resolve, reject) => {
    keeper.once('message', (url) => resolve(String(url)))
    keeper.once('exit', () => reject(new Error(`${server} did not start`)))
  })
  return { keeper, ready }
}
