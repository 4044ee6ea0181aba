/**
 * Measures the messages per second that are sent, received and acknowledged through a queue. Our
 * queues in memory and in SQLite are compared with BullMQ on Redis, JetStream and plain SQLite.
 */
import path from 'node:path'
import { root } from '../scripts/bootstrap.mjs'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { IN_FLIGHT, type SendInput } from './queue-load.ts'
import {
  makeFolder,
  type QueueSystem,
  role,
  startBullMq,
  startJetStream,
  startQueueNode,
  startSqliteNode,
} from './queue-systems.ts'
import { Report } from './report.ts'
import { startRole } from './role.ts'
import type { InProcess, InProcessInput } from './roles/queue-in-process.ts'

const SIZES = [
  { name: '100b', bytes: 100 },
  { name: '10kb', bytes: 10_000 },
] as const
const WARM_UP_SECONDS = 1

type Through = (input: SendInput) => Promise<number>

/** Two contenders that are measured alternately. */
interface Match {
  readonly ours: string
  readonly theirs: string
  /**
   * The target ratios, keyed by message size and number of messages in flight, such as `100b_64`.
   */
  readonly targets: Readonly<Record<string, string>>
  /** Starts both contenders. Returns undefined if required software is not installed. */
  start(
    report: Report,
  ): Promise<
    { readonly ours: Through; readonly theirs: Through; stop(): Promise<void> } | undefined
  >
}

export async function benchQueue({
  beside,
  only = '',
  runs,
  seconds,
}: BenchOptions): Promise<void> {
  const report = new Report('queue')
  const wanted = only.split(',')
  for (const match of matches(beside)) {
    const cells = SIZES.flatMap(({ bytes, name }) =>
      IN_FLIGHT.map((inFlight) => ({ bytes, inFlight, suffix: `${name}_${inFlight}` })),
    ).filter(({ suffix }) =>
      wanted.some((part) => `${match.ours}_${suffix} ${match.theirs}_${suffix}`.includes(part)),
    )
    const started = cells.length === 0 ? undefined : await match.start(report)
    if (started === undefined) continue
    try {
      for (const { bytes, inFlight, suffix } of cells) {
        const load = { seconds, inFlight, bytes }
        for (const side of [started.ours, started.theirs])
          await side({ ...load, seconds: WARM_UP_SECONDS })
        const outcome = await measurePairs(
          runs,
          () => started.ours(load),
          () => started.theirs(load),
        )
        const names = [`${match.ours}_${suffix}`, `${match.theirs}_${suffix}`] as const
        report.pair(
          `${match.ours}_vs_${match.theirs}_${suffix}`,
          'messages/s',
          names,
          outcome,
          match.targets[suffix] ?? '-',
        )
      }
    } finally {
      await started.stop()
    }
  }
  report.print()
}

function matches(beside: string | undefined): Match[] {
  return [
    {
      ours: 'memory',
      theirs: beside === undefined ? 'sqlite_normal' : 'memory_other',
      targets: beside === undefined ? {} : { '100b_1': '>= 1', '100b_64': '>= 1' },
      start: async () =>
        both(
          await startQueueNode(null),
          beside === undefined
            ? await startSqliteNode('NORMAL')
            : await startQueueNode(null, path.resolve(root, beside)),
        ),
    },
    ...(
      [
        ['NORMAL', 'everysec', { '100b_1': '>= 1.2', '100b_64': '>= 4', '10kb_64': '>= 1.5' }],
        ['FULL', 'always', { '100b_1': '>= 1', '100b_64': '>= 4' }],
      ] as const
    ).map(([synchronous, appendFsync, targets]) => ({
      ours: `sqlite_${synchronous.toLowerCase()}`,
      theirs: `bullmq_${appendFsync}`,
      targets,
      async start(report: Report) {
        const bullMq = await startBullMq(appendFsync)
        if (bullMq !== undefined) return both(await startSqliteNode(synchronous), bullMq)
        report.note(
          `BullMQ is left out: there is no redis-server (Debian: apt-get install redis-server)`,
        )
        return undefined
      },
    })),
    {
      ours: 'sqlite_normal',
      theirs: 'jetstream',
      targets: { '100b_1': '>= 1.2' },
      async start(report) {
        const jetStream = await startJetStream()
        if (jetStream !== undefined) return both(await startSqliteNode('NORMAL'), jetStream)
        report.note(
          'JetStream is left out: there is no nats-server (Debian: apt-get install nats-server)',
        )
        return undefined
      },
    },
    // These targets are the results of the prototype of these queues, in which each message
    // involved more threads waking each other.
    ...(
      [
        ['NORMAL', { '100b_1': '>= 0.016', '100b_64': '>= 0.17' }],
        ['FULL', { '100b_1': '>= 0.011', '100b_64': '>= 0.30' }],
      ] as const
    ).map(([synchronous, targets]) => ({
      ours: `in_process_${synchronous.toLowerCase()}`,
      theirs: `bare_${synchronous.toLowerCase()}`,
      targets,
      async start() {
        const { folder, remove } = makeFolder()
        const process = await startRole<InProcess>(role('queue-in-process'), {
          synchronous,
          folder,
        } satisfies InProcessInput)
        return {
          ours: (input: SendInput) => process.ask('queue', input),
          theirs: (input: SendInput) => process.ask('bare', input),
          async stop() {
            await process.stop()
            remove()
          },
        }
      },
    })),
  ]
}

function both(
  ours: QueueSystem,
  theirs: QueueSystem,
): { readonly ours: Through; readonly theirs: Through; stop(): Promise<void> } {
  return {
    ours: (input) => ours.through(input),
    theirs: (input) => theirs.through(input),
    async stop() {
      await ours.stop()
      await theirs.stop()
    },
  }
}
