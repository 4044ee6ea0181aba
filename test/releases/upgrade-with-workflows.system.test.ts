/** Open runs, children, slots and jobs while an earlier release and this one take turns. */
import { describe, expect, it } from 'vitest'
import type * as Mpreg from '../../src/index.ts'
import * as present from '../../src/index.ts'
import { freePorts } from '../../src/tools/testing/index.ts'
import { isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { tested } from '../support/matrix.ts'
import { clientOf, inPostgres, inSqlite, startNode } from '../support/nodes.ts'
import { leaveWorkOpen, type Scene, workOn } from './open-work.ts'
import { buildRelease, releasesSince } from './releases.ts'

type Release = typeof Mpreg

const nameOf = (release: Release) => (release === present ? 'new' : 'old')

/**
 * Starts nodes of a release, each with its workers, and replaces one after another: with this
 * release, with the first again, and with this release. The work that is begun at one stage is
 * finished at the next. Where all nodes have one release, further work is left open for one rollout
 * and for two.
 */
async function upgradeRollBackAndUpgrade(
  version: string,
  settings: Mpreg.SettingsInput,
  size: number,
) {
  const first: Release = await import(buildRelease(version).module('index.js'))
  const ports = await freePorts(size)
  const effects: string[] = []
  const databaseUrl = settings.databaseUrl ?? undefined
  async function start(release: Release, port: number | undefined) {
    const node = await startNode(release, { ...settings, port, drainSeconds: 1 })
    await workOn(node, effects)
    return node
  }
  const nodes: Mpreg.Node[] = []
  for (const port of ports) nodes.push(await start(first, port))
  const stages = [
    first,
    ...[present, first, present].flatMap((release) => ports.map(() => release)),
  ]
  const open = stages.map((): ((scene: Scene) => Promise<void>)[] => [])
  for (const [stage, release] of stages.entries()) {
    const at = (stage + size - 1) % size
    if (stage > 0) {
      await nodes[at]?.stop()
      nodes[at] = await start(release, ports[at])
    }
    // The consumers are connected to the node that is replaced next.
    const consumer = await clientOf(release, nodes[stage % size]?.url ?? '')
    await using client = await release.connect(nodes[at]?.url ?? '')
    // A node of 0.5.0 cannot lend a slot. On PostgreSQL, the functions of this release stay and do
    // so.
    const admitsTwins = databaseUrl === undefined && release === first && version === '0.5.0'
    const scene = { client, effects, databaseUrl, admitsTwins }
    await Promise.all(open[stage]?.map((finish) => finish(scene)) ?? [])
    const spans = new Set(stage % size === 0 ? [1, size, 2 * size] : [1])
    const ends = [...spans].map((span) => stage + span).filter((end) => end < stages.length)
    await Promise.all(
      ends.map(async (end) => {
        const name = `${nameOf(release)}${stage}to${end}`
        open[end]?.push(await leaveWorkOpen(name, scene, consumer))
      }),
    )
  }
  expect(open.slice(1).map(({ length }) => length)).not.toContain(0)
}

describe.each(tested(...releasesSince('0.5.0')))(
  'an upgrade from %s, a rollback and a second upgrade lose no open work',
  (version) => {
    it('on SQLite', async () => upgradeRollBackAndUpgrade(version, await inSqlite(), 1))

    it.runIf(isPostgresNeeded)('on PostgreSQL, replica by replica', async () =>
      upgradeRollBackAndUpgrade(version, await inPostgres(), 2),
    )
  },
)
