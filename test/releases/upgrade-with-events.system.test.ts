/** Events, open batches and failed runs while release 0.7.0 and this one take turns. */
import { describe, it } from 'vitest'
import * as present from '../../src/index.ts'
import { tested } from '../support/matrix.ts'
import { STORAGES, startNode } from '../support/nodes.ts'
import { type EventNode, OpenEvents } from './open-events.ts'
import { buildRelease, releasesSince } from './releases.ts'

/**
 * Replaces one node after another with this release, with the earlier one, and with this one again.
 * Each stage leaves work open for the next stage, and for the end of the next rollout.
 */
async function takeTurns(version: string, storage: present.SettingsInput, defaults: '0.7' | '0.8') {
  const earlier: typeof present = await import(buildRelease(version).module('index.js'))
  const size = storage.databaseUrl ? 2 : 1
  const nodes: EventNode[] = []
  const work = new OpenEvents(nodes)
  async function deploy(at: number, release: typeof present): Promise<void> {
    await nodes[at]?.stop()
    const node = await startNode(release, {
      ...storage,
      defaults: release === present ? defaults : '0.7',
    })
    await work.defineOn(node)
    nodes[at] = node
  }
  for (let at = 0; at < size; at++) await deploy(at, earlier)
  const stages = [earlier, ...[present, earlier, present].flatMap((one) => nodes.map(() => one))]
  const open = stages.map((): (() => Promise<void>)[] => [])
  for (const [stage, release] of stages.entries()) {
    if (stage > 0) await work.sendDuring(deploy((stage - 1) % size, release))
    await Promise.all(open[stage]?.map((finish) => finish()) ?? [])
    const isUniform = stage % size === 0
    const keepsEvents = isUniform && release === present && defaults === '0.8'
    for (const span of new Set(isUniform ? [1, size, 2 * size] : [1]))
      open[stage + span]?.push(...(await work.leaveOpen(`${stage}+${span}`, { keepsEvents })))
  }
  await work.expectAllTraffic()
}

describe.each(tested(...releasesSince('0.7.0')))(
  'an upgrade from %s, a rollback and a second upgrade lose no event',
  (version) => {
    for (const defaults of ['0.7', '0.8'] as const)
      it.each(STORAGES)(`on %s with the defaults ${defaults}`, async (_, create) =>
        takeTurns(version, await create(), defaults),
      )
  },
)
