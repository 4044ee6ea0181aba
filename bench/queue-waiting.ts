/**
 * Measures how a backlog of 1,000,000 messages affects start-up time, memory and send rate,
 * compared with the same node with an empty queue.
 */
import { root } from '../scripts/bootstrap.mjs'
import type { BenchOptions } from './options.ts'
import { outcomeOf } from './pairs.ts'
import { messageOf, type Producer } from './queue-load.ts'
import { makeFolder, role } from './queue-systems.ts'
import { Report } from './report.ts'
import { type Role, startRole } from './role.ts'
import type { QueueNode, QueueNodeInput } from './roles/queue-node.ts'
import type { QueueClientInput } from './roles/queue-producer.ts'

const WAITING = 1_000_000
const IN_FLIGHT = 64
const BYTES = 100
const MEBIBYTE = 2 ** 20

interface Costs {
  readonly startMs: number
  readonly residentMiB: number
  readonly sentPerSecond: number
}

export async function benchQueueWaiting({ runs, seconds }: BenchOptions): Promise<void> {
  const report = new Report('queue-waiting')
  const full = makeFolder()
  const empty = makeFolder()
  const node = await startNode(full.folder)
  await node.ask('fill', { count: WAITING, inFlight: IN_FLIGHT, message: messageOf(BYTES) })
  await stopNode(node)
  const costs = { full: [] as Costs[], empty: [] as Costs[] }
  for (let run = 0; run < runs; run++) {
    for (const which of run % 2 === 0
      ? (['full', 'empty'] as const)
      : (['empty', 'full'] as const)) {
      costs[which].push(
        await costsOf(which === 'full' ? full.folder : empty.folder, seconds, which === 'empty'),
      )
    }
  }
  for (const [name, unit, target] of [
    ['startMs', 'ms', '1 s more at most'],
    ['residentMiB', 'MiB', '50 MiB more at most'],
    ['sentPerSecond', 'messages/s', '>= 0.8'],
  ] as const) {
    const outcome = outcomeOf({
      ours: costs.full.map((each) => each[name]),
      theirs: costs.empty.map((each) => each[name]),
    })
    report.pair(`${name}_full_vs_empty`, unit, [`${name}_full`, `${name}_empty`], outcome, target)
  }
  report.print()
  full.remove()
  empty.remove()
}

async function costsOf(folder: string, seconds: number, isEmptied: boolean): Promise<Costs> {
  const node = await startNode(folder)
  const startMs = await node.ask('startMs', undefined)
  const input: QueueClientInput = { checkout: root, url: await node.ask('url', undefined) }
  const producer = await startRole<Producer>(role('queue-producer'), input)
  const load = { inFlight: IN_FLIGHT, bytes: BYTES }
  await producer.ask('send', { ...load, seconds: 1 })
  const startedMs = performance.now()
  const sent = await producer.ask('send', { ...load, seconds })
  const sentPerSecond = (sent / (performance.now() - startedMs)) * 1000
  const residentMiB = (await node.ask('residentBytes', { collect: true })) / MEBIBYTE
  await producer.stop()
  if (isEmptied) await node.ask('purge', { inFlight: IN_FLIGHT })
  await stopNode(node)
  return { startMs, residentMiB, sentPerSecond }
}

function startNode(dataDir: string): Promise<Role<QueueNode>> {
  const persistenceConfig = { mode: 'sqlite', dataDir }
  const input: QueueNodeInput = { checkout: root, persistenceConfig, inFlight: [IN_FLIGHT] }
  return startRole<QueueNode>(role('queue-node'), input, ['--expose-gc'])
}

async function stopNode(node: Role<QueueNode>): Promise<void> {
  await node.ask('end', undefined)
  await node.stop()
}
