import path from 'node:path'
import { pathToFileURL } from 'node:url'
import type { createNode } from '../../../src/index.ts'
import { buildRelease } from '../../releases/releases.ts'
import { inPostgres, type OpenWorld, pause } from '../workflows/generated/worlds.ts'
import { encrypted } from './keys.ts'

export async function loadOlderRelease(): Promise<typeof createNode> {
  const entry = path.join(buildRelease('0.6.0').folder, 'dist', 'index.js')
  return (await import(pathToFileURL(entry).href)).createNode
}

/** Both nodes begin on release 0.6.0. While the programs run, a deploy brings encryption. */
export function upgrading(url: string): OpenWorld {
  return encrypted(async (seed, isApart, options) => {
    const older = await loadOlderRelease()
    const upgraded = new Set<number>()
    const releaseOf = (index: number) => (upgraded.has(index) ? undefined : older)
    // The proxy that stalls statements would also cut off the migration, which contains them.
    const world = await inPostgres(url)(seed, isApart, { ...options, canStall: false, releaseOf })
    let restarts = Promise.resolve()
    function restart(index: number): Promise<void> {
      restarts = restarts.then(() => world.restart(index))
      return restarts
    }
    async function upgrade(index: number, afterMs: number): Promise<void> {
      await pause(world.env, afterMs)
      upgraded.add(index)
      await restart(index)
    }
    const deploy = upgrade(1, 300 + 200 * (seed % 5)).then(() => upgrade(0, 6_000))
    return { ...world, restart, close: () => deploy.finally(() => world.close()) }
  })
}
