import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import type { WorkInterval } from '../../../src/core/wire/index.ts'
import type { Node, SettingsInput } from '../../../src/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { type Levels, leaveOpenWork, levelsIn, openRowsIn } from './open-work.ts'

const PATIENCE = { timeout: 60_000, interval: 200 }

class ObservedNodes {
  readonly intervals: WorkInterval[] = []
  readonly nodes: Node[] = []

  async start(settings: SettingsInput): Promise<Node> {
    const { node } = await startMonitored({ enableDefaultQueue: true, ...settings })
    node.debugWork().onInterval((interval) => this.intervals.push(interval))
    this.nodes.push(node)
    return node
  }

  /** Waits for an interval that has these levels, and has not ended yet. */
  async expectLevels(levels: Levels): Promise<WorkInterval[]> {
    const known = this.intervals.length
    const latest = () => {
      const start = this.intervals.at(-1)?.start
      return this.intervals.slice(known).filter((interval) => interval.start === start)
    }
    await vi.waitFor(() => expect(levelsIn(latest())).toEqual(levels), PATIENCE)
    return latest()
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()))
  }
}

it.concurrent('reports the open work in SQLite', { timeout: 120_000 }, async ({
  onTestFinished,
}) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-open-work-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  const observed = new ObservedNodes()
  onTestFinished(() => observed.stop())
  const node = await observed.start({
    persistenceConfig: { mode: 'sqlite', dataDir, sqliteSynchronous: 'OFF' },
  })
  const load = await leaveOpenWork(4, node, [node])
  onTestFinished(load.release)
  await observed.expectLevels(load.levels)
  await vi.waitFor(() => load.expectCounts(observed.intervals), PATIENCE)
})

it.runIf(isPostgresNeeded).concurrent(
  'reports the open work of replicas once, also when the reporting one is replaced',
  { timeout: 180_000 },
  async ({ onTestFinished }) => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    const observed = new ObservedNodes()
    onTestFinished(() => observed.stop())
    const start = (name: string) => observed.start({ name, databaseUrl: server.url })
    const workers = await observed.start({
      name: 'workers',
      databaseUrl: server.url,
    })
    const senders = [await start('a'), await start('b')]
    const load = await leaveOpenWork(5, workers, senders)
    onTestFinished(load.release)
    await observed.expectLevels(load.levels)
    await vi.waitFor(() => load.expectCounts(observed.intervals), PATIENCE)

    // The handlers that hang would keep their node from stopping.
    load.release()
    const {
      'message busy: their handler': _,
      'run order: a running step': __,
      ...rest
    } = load.levels
    await start('c')
    await Promise.all([workers, ...senders].map((node) => node.stop()))
    await observed.expectLevels({
      ...rest,
      'message busy': 0,
    })
    for (const same of Map.groupBy(observed.intervals, (one) => one.start).values())
      expect(new Set(openRowsIn(same).map(({ labels }) => labels.node)).size).toBeLessThan(2)
  },
)
