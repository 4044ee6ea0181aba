/**
 * Measures events in PostgreSQL and SQLite: runs that an event starts beside `workflows.start`, and
 * events for one key among 100,000 open runs beside 10,000.
 */
import { createPostgresServer } from '../test/node/storage/postgres-server.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { makeFolder, role } from './queue-systems.ts'
import { Report } from './report.ts'
import { type Role, startRole } from './role.ts'
import type { EventNode } from './roles/event-node.ts'

const STARTS = 1_500
const SIGNALS = 200

export async function benchEvents({ only = '', runs }: BenchOptions): Promise<void> {
  const report = new Report('events')
  for (const storage of ['postgres', 'sqlite'] as const) {
    if (`start_${storage}`.includes(only))
      await withNode(storage, async (node) => {
        const rate = (way: 'event' | 'start') => () => node.ask('rate', { count: STARTS, way })
        await node.ask('rate', { count: 3 * STARTS, way: 'event' })
        const pairs = await measurePairs(runs, rate('event'), rate('start'))
        report.pair(
          `event_vs_start_${storage}`,
          'runs/s',
          [`event_${storage}`, `start_${storage}`],
          pairs,
          '>= 0.8',
        )
      })
    if (`open_${storage}`.includes(only))
      await withNode(storage, (many) =>
        withNode(storage, async (few) => {
          await Promise.all([many.ask('fill', 100_000), few.ask('fill', 10_000)])
          const rate = (node: Role<EventNode>) => () =>
            node.ask('rate', { count: SIGNALS, way: 'signal' })
          // Each event ends its run.
          const pairs = await measurePairs(Math.min(runs, 10), rate(many), rate(few))
          report.pair(
            `many_vs_few_${storage}`,
            'events/s',
            [`many_${storage}`, `few_${storage}`],
            pairs,
            'about 1',
          )
        }),
      )
  }
  report.print()
}

async function withNode(
  storage: 'postgres' | 'sqlite',
  use: (node: Role<EventNode>) => Promise<void>,
): Promise<void> {
  const server = storage === 'postgres' ? await createPostgresServer({ fsync: true }) : undefined
  const { folder, remove } = makeFolder()
  try {
    await server?.start()
    const settings = server
      ? { databaseUrl: server.url }
      : { persistenceConfig: { mode: 'sqlite', dataDir: folder } }
    const node = await startRole<EventNode>(role('event-node'), settings)
    await use(node).finally(() => node.stop())
  } finally {
    await server?.dispose()
    remove()
  }
}
