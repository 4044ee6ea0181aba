/** A seeded load that leaves work in every kind of wait, and the rows that it must produce. */
import { expect } from 'vitest'
import { createSeededRandom } from '../../../src/core/base/index.ts'
import { groupRows } from '../../../src/core/telemetry/index.ts'
import type { WorkInterval, WorkLabels } from '../../../src/core/wire/index.ts'
import type { Job, Node } from '../../../src/index.ts'

const HOUR_MS = 3_600_000
const quiet = { onError() {} }

/** Maps `KIND NAME: REASON` to a level. */
export type Levels = Record<string, number>

export interface OpenLoad {
  readonly levels: Levels
  /** Checks the counted rows of all intervals. */
  expectCounts(intervals: readonly WorkInterval[]): void
  /** Lets the handlers that hang return. */
  release(): void
}

/** @param workers The node that runs all handlers. Senders take turns among `nodes`. */
export async function leaveOpenWork(
  seed: number,
  workers: Node,
  nodes: readonly Node[],
): Promise<OpenLoad> {
  const random = createSeededRandom(seed, () => 0)
  const any = () => nodes[random.int(nodes.length)] as Node
  const levels: Levels = {}
  const hang = Promise.withResolvers<void>()
  async function some<T>(row: string | undefined, make: () => Promise<T>): Promise<T[]> {
    const made: T[] = []
    for (let left = 2 + random.int(5); left > 0; left--) made.push(await make())
    if (row !== undefined) levels[row] = (levels[row] ?? 0) + made.length
    return made
  }

  for (const name of ['idle', 'unserved', 'paused', 'busy', 'keyed'])
    await workers.declareQueue(name)
  await workers.declareQueue('paced', { maxDeliveriesPerSecond: 0.001 })
  levels['message idle'] = 0
  await some(undefined, () => any().send('idle', 1, { delaySeconds: 3_600 }))
  await some(undefined, () => any().send('unserved', 1, { delaySeconds: 3_600 }))
  const [first] = await some('message unserved: a consumer', () => any().submit('unserved', 1))
  const after = [first as Job]
  await some('message unserved: other jobs', () => any().submit('unserved', 1, { after }))
  await workers.anywhere.queues.pause('paused')
  await some('message paused: the queue to be resumed', () => any().send('paused', 1))
  workers.consume('busy', () => hang.promise, { concurrency: 10 })
  await some('message busy: their handler', () => any().send('busy', 1))
  workers.consume('paced', () => {})
  await any().send('paced', 'takes the only turn')
  await some('message paced: the rate limit', () => any().send('paced', 1))
  workers.consume('keyed', () => fail('closed'), { ...quiet, backoff: () => 3_600 })
  const behind = 'message keyed: an earlier message with their order key (hot)'
  for (const orderKey of ['cold', 'hot', 'cold']) await any().send('keyed', 1, { orderKey })
  Object.assign(levels, { 'message keyed: a retry': 2, [behind]: 1 })
  await some(behind, () => any().send('keyed', 1, { orderKey: 'hot' }))

  const child = workers.workflow('child', (run) => run.sleep('nap', HOUR_MS))
  const order = workers.workflow(
    'order',
    async (run, plan) => {
      if (plan === 'signal') await run.waitFor('approved', { timeoutMs: HOUR_MS })
      if (plan === 'race') await Promise.race([run.sleep('late', HOUR_MS), run.waitFor('paid-17')])
      if (plan === 'request') await run.answer('book', () => 1)
      if (plan === 'timer') await run.sleep('nap', HOUR_MS)
      if (plan === 'job') await run.job('ship', 'unserved', 1)
      if (plan === 'child') await run.child('sub', 'child', 1)
      if (plan === 'retry') await run.step('page-4', () => fail('no'), { retryDelayMs: HOUR_MS })
      if (plan === 'busy') await run.step('work', () => hang.promise)
      if (plan === 'fail') fail('out of stock')
    },
    { ...quiet, concurrency: 20 },
  )
  await Promise.all([child.ready, order.ready, workers.declareQueue('workflow.orphan')])
  let starts = 0
  const start = (plan: string) => async () => {
    starts++
    const run = await any().workflows.start('order', plan)
    if (plan === 'busy') return run
    for await (const { state } of run.watch()) if (state === 'suspended') break
    return run
  }
  const waiting = await some("run order: signal 'approved'", start('signal'))
  await some("run order: signal 'paid-*'", start('race'))
  await some("run order: request 'book'", start('request'))
  const sleeping = await some('run order: a timer', start('timer'))
  const jobs = await some("run order: job of queue 'unserved'", start('job'))
  levels['message unserved: a consumer'] =
    jobs.length + (levels['message unserved: a consumer'] ?? 0)
  levels['run child: a timer'] = (await some("run order: workflow 'child'", start('child'))).length
  await some("run order: a retry of step 'page-*'", start('retry'))
  await some('run order: a running step', start('busy'))
  await some('run orphan: a worker', () => any().workflows.start('orphan', 1))
  const failed = await some(undefined, start('fail'))
  const approved = await some(undefined, start('signal'))
  const cancelled = await some(undefined, start('timer'))
  for (const run of approved) await run.signal('approved', null).then(() => run.result())
  for (const run of cancelled) await run.cancel()
  for (const run of waiting) await run.signal('approval', null)
  for (const run of sleeping) await run.signal('early', null)
  await any().workflows.start('order', 'a repeated id', { id: failed[0]?.id })

  return {
    levels,
    release: () => hang.resolve(),
    expectCounts(intervals) {
      const rows = intervals.flatMap((one) => one.rows).filter(({ kind }) => kind === 'run')
      const cell = (operation: string | undefined, reason?: string) =>
        groupRows(rows, ['reason']).find(
          ({ labels, name }) =>
            name === 'order' && labels.operation === operation && labels.reason === reason,
        )?.cell
      expect(cell('start')).toEqual({ count: starts })
      expect(cell(undefined)).toMatchObject({
        count: failed.length + approved.length + cancelled.length,
        failures: failed.length,
      })
      expect(Object.values(cell(undefined)?.errors ?? {})[0]?.example).toMatch(/out of stock.*run /)
      expect(cell('signal', 'approved')).toEqual({ count: approved.length })
      expect(cell('signal', 'early')).toEqual({ count: sleeping.length })
      const count = waiting.length
      expect(cell('signal', 'approval')).toEqual({ count, losses: { no_subscriber: count } })
    },
  }
}

/** Adds up the levels of the nodes' rows for one interval. */
export function levelsIn(intervals: readonly WorkInterval[]): Levels {
  const levels: Levels = {}
  for (const { cell, kind, labels, name } of openRowsIn(intervals)) {
    const row = `${kind} ${name}${describe(labels)}`
    levels[row] = (levels[row] ?? 0) + (cell.level ?? 0)
  }
  return levels
}

export function openRowsIn(intervals: readonly WorkInterval[]) {
  return intervals
    .flatMap(({ rows }) => rows)
    .filter(({ kind, labels }) => labels.operation === 'open' && ['message', 'run'].includes(kind))
}

function describe({ key, reason }: WorkLabels): string {
  return `${reason === undefined ? '' : `: ${reason}`}${key === undefined ? '' : ` (${key})`}`
}

function fail(message: string): never {
  throw new Error(message)
}
