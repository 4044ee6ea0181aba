import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { Pool } from 'pg'
import { encodeJson } from '../../../src/core/wire/index.ts'
import type { createNode, Node, SettingsInput } from '../../../src/index.ts'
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
    const older = withPlainArguments(await loadOlderRelease())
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
    const deploy = firstRun(url, String(world.node(0)?.settings.clusterId))
      .then(() => upgrade(1, 150 * (seed % 5)))
      .then(() => upgrade(0, 6_000))
    return { ...world, restart, close: () => deploy.finally(() => world.close()) }
  })
}

/** The set-up of a case does not expect a node to be down. */
async function firstRun(connectionString: string, cluster: string): Promise<void> {
  const pool = new Pool({ connectionString })
  const runs = 'SELECT FROM mpreg.job JOIN mpreg.queue q ON q.number = job.queue WHERE cluster = $1'
  while ((await pool.query(runs, [cluster])).rows.length === 0) await sleep(20)
  await pool.end()
}

/**
 * The workers pass the `RawJson` of this release, which another copy of the package does not know.
 */
function withPlainArguments(create: typeof createNode): typeof createNode {
  return (async (settings: SettingsInput) => {
    const node: Node = await create(settings)
    const call = node.callWith.bind(node)
    const callWith = (...given: unknown[]) =>
      call(...(JSON.parse(encodeJson(given)) as Parameters<typeof call>))
    return Object.assign(node, { callWith })
  }) as typeof createNode
}
