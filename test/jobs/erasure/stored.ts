/** Reads all that a storage has, as someone with access to it could. */
import { execFile } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { PostgresServer } from '../../node/storage/postgres-server.ts'

export async function filesIn(folder: string): Promise<string> {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name, parentPath }) => readFileSync(join(parentPath, name), 'latin1'))
    .join()
}

export async function dumpOf({ programs, url }: PostgresServer): Promise<string> {
  const options = { maxBuffer: 2 ** 28 }
  return (await promisify(execFile)(join(programs, 'pg_dump'), ['--data-only', url], options))
    .stdout
}
