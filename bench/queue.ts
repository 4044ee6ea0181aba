/**
 * Measures the messages per second that are sent, received and acknowledged through a queue. Our
 * queues in memory and in SQLite are compared with BullMQ on Redis, JetStream and plain SQLite.
 */
import path from 'node:path'
import { root } from '../scripts/bootstrap.mjs'
import { type NodeVariant, UNMONITORED } from './node.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { IN_FLIGHT } from './queue-load.ts'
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

type Contender = Pick<QueueSystem, 'through' | 'stop'>

/** Two contenders that are measured alternately. */
interface Match {
  readonly ours: string
  readonly theirs: string
  /**
   * The target ratios, keyed by message size and number of messages in flight, such as `100b_64`.
   */
  readonly targets: Readonly<Record<string, string>>
  startOurs(variant?: NodeVariant): Promise<Contender>
  /** Returns undefined if the program that the peer needs is not installed. */
  startTheirs(): Promise<Contender | undefined>
  /** The Debian package of that program. */
  readonly needs?: string
}

export async function benchQueue({
  beside,
  monitoringCost,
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
    if (cells.length === 0) continue
    const theirs = await match.startTheirs()
    if (theirs === undefined) {
      report.note(`${match.theirs} is left out (Debian: apt-get install ${match.needs})`)
      continue
    }
    const ours = await match.startOurs()
    const unmonitored = monitoringCost ? await match.startOurs(UNMONITORED) : undefined
    const all = [ours, theirs, unmonitored].filter((side) => side !== undefined)
    try {
      for (const { bytes, inFlight, suffix } of cells) {
        const load = { seconds, inFlight, bytes }
        for (const side of all) await side.through({ ...load, seconds: WARM_UP_SECONDS })
        const outcome = await measurePairs(
          runs,
          () => ours.through(load),
          () => theirs.through(load),
          unmonitored && (() => unmonitored.through(load)),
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
      for (const side of all) await side.stop()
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
      startOurs: (variant) => startQueueNode(null, variant),
      startTheirs: () =>
        beside === undefined
          ? startSqliteNode('NORMAL')
          : startQueueNode(null, { checkout: path.resolve(root, beside) }),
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
      startOurs: (variant?: NodeVariant) => startSqliteNode(synchronous, variant),
      startTheirs: () => startBullMq(appendFsync),
      needs: 'redis-server',
    })),
    {
      ours: 'sqlite_normal',
      theirs: 'jetstream',
      targets: { '100b_1': '>= 1.2' },
      startOurs: (variant) => startSqliteNode('NORMAL', variant),
      startTheirs: startJetStream,
      needs: 'nats-server',
    },
    ...(
      [
        ['NORMAL', { '100b_1': '>= 0.016', '100b_64': '>= 0.17' }],
        ['FULL', { '100b_1': '>= 0.011', '100b_64': '>= 0.30' }],
      ] as const
    ).map(([synchronous, targets]) => ({
      ours: `in_process_${synchronous.toLowerCase()}`,
      theirs: `bare_${synchronous.toLowerCase()}`,
      targets,
      startOurs: (variant?: NodeVariant) => startInProcess('queue', synchronous, variant),
      startTheirs: () => startInProcess('bare', synchronous),
    })),
  ]
}

async function startInProcess(
  operation: keyof InProcess,
  synchronous: InProcessInput['synchronous'],
  variant?: NodeVariant,
): Promise<Contender> {
  const { folder, remove } = makeFolder()
  const input: InProcessInput = { synchronous, folder, ...variant }
  const process = await startRole<InProcess>(role('queue-in-process'), input)
  return {
    through: (load) => process.ask(operation, load),
    stop: () => process.stop().then(remove),
  }
}
