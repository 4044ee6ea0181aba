/**
 * The `ws` library. Bun answers an import of it with an imitation that does not expose its sockets,
 * which this transport writes to. On Bun, the installed library is therefore loaded by its path.
 */
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import path from 'node:path'
import * as imported from 'ws'

const { bun } = process.versions
const real = bun === undefined ? imported : installedOnBun(bun)

/** Whether only Bun's imitation is available. bun.ts handles that case. */
export const IS_IMITATION = real === undefined
export const library: typeof imported = real ?? imported

function installedOnBun(version: string): typeof imported | undefined {
  // The library is known to work with Bun's `node:http` only from this version on.
  if (version.localeCompare('1.5', 'en', { numeric: true }) < 0) return undefined
  const load = createRequire(import.meta.url ?? process.execPath)
  // Bun would download a package that it is asked to resolve and cannot find.
  const file = load.resolve
    .paths('ws/package.json')
    ?.map((folder) => path.join(folder, 'ws', 'index.js'))
    .find((candidate) => existsSync(candidate))
  return file === undefined ? undefined : load(file)
}
