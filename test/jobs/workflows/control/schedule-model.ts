/** Compares random operations on a schedule that ticks every second with a plain model. */
import { expect } from 'vitest'
import { createSeededRandom } from '../../../../src/core/base/index.ts'
import type { Node, WorkflowClient } from '../../../../src/index.ts'
import { type OpenWorld, pause, type World } from '../generated/worlds.ts'

const OPERATIONS = [
  ...['pause', 'pause', 'resume', 'resume', 'declare', 'trigger'],
  ...['backfill', 'backfill', 'wait', 'wait', 'wait', 'restart'],
] as const

export interface ScheduleTrial {
  readonly seed: number
  readonly operations: number
  /** It gives half of the operations to a client of the database. */
  readonly otherClient?: (clusterId: string) => Promise<WorkflowClient>
}

export async function checkSchedule(open: OpenWorld, trial: ScheduleTrial): Promise<void> {
  const world = await open(trial.seed, false)
  await world.settle(play(world, trial)).finally(() => world.close())
}

async function play(world: World, { operations, otherClient, seed }: ScheduleTrial): Promise<void> {
  const random = createSeededRandom(seed, () => 0)
  const nowMs = () => 1000 * world.env.clock.wall()
  const node = () => world.node(0) as Node
  const define = () => node().workflow('report', (run) => run.scheduledFor?.getTime()).ready
  await define()
  const other = await otherClient?.(node().settings.clusterId)
  const workflows = () => (other !== undefined && random.next() < 0.5 ? other : node().workflows)
  const declare = () =>
    workflows().schedule('report', 'often', { cron: '* * * * * *', input: random.int(2) })
  await declare()

  // The model has the spans in which the schedule certainly was paused or active.
  const spans = [{ isPaused: false, fromMs: nowMs(), toMs: Number.POSITIVE_INFINITY }]
  const span = () => spans.at(-1) as (typeof spans)[number]
  const triggered = new Set<string>()
  const backfilled = new Map<number, string>()
  const startedByBackfill = new Set<string>()
  async function setPaused(isPaused: boolean): Promise<void> {
    const askedMs = nowMs()
    const isChanged = await workflows()[isPaused ? 'pauseSchedule' : 'resumeSchedule'](
      'report',
      'often',
    )
    expect(isChanged).toBe(span().isPaused !== isPaused)
    if (!isChanged) return
    span().toMs = askedMs
    spans.push({ isPaused, fromMs: nowMs(), toMs: Number.POSITIVE_INFINITY })
  }

  for (let count = 0; count < operations; count++) {
    const operation = random.pick(OPERATIONS)
    if (operation === 'pause' || operation === 'resume') await setPaused(operation === 'pause')
    if (operation === 'declare') await declare()
    if (operation === 'wait') await pause(world.env, random.int(world.isReal ? 1_500 : 4_000))
    if (operation === 'restart') await world.restart(0).then(define).then(declare)
    if (operation === 'trigger') {
      const id = `by-hand-${random.int(3)}`
      const { isNew } = await workflows().triggerSchedule('report', 'often', { id })
      expect(isNew).toBe(!triggered.has(id))
      triggered.add(id)
    }
    if (operation === 'backfill') {
      const lastMs = 1000 * (Math.floor(nowMs() / 1000) - 1 - random.int(3))
      const times = Array.from(
        { length: 1 + random.int(6) },
        (_, at) => lastMs - 1000 * at,
      ).reverse()
      const range = { from: new Date(times[0] as number), to: new Date(lastMs) }
      const runs = await workflows().backfillSchedule('report', 'often', range)
      expect(runs.map(({ scheduledFor }) => scheduledFor.getTime())).toEqual(times)
      for (const { id, isNew, scheduledFor } of runs) {
        const earlier = backfilled.get(scheduledFor.getTime())
        if (earlier !== undefined) expect([id, isNew]).toEqual([earlier, false])
        backfilled.set(scheduledFor.getTime(), id)
        if (isNew) startedByBackfill.add(id)
      }
    }
  }
  await setPaused(true)
  await pause(world.env, 1_200)
  span().toMs = nowMs()

  const { jobs } = await node().jobs.list('workflow.report', { limit: 500 })
  const timeOf = (id: string) => node().workflows.get('report', id).result() as Promise<number>
  const ids = jobs.map(({ job_id }) => job_id)
  expect(new Set(ids.filter((id) => id.startsWith('by-hand')))).toEqual(triggered)
  const runs = new Map<number, string>()
  for (const id of ids.filter((one) => !triggered.has(one))) runs.set(await timeOf(id), id)
  expect(runs.size, 'a time has run twice').toBe(ids.length - triggered.size)
  for (const [dueMs, id] of backfilled) expect(runs.get(dueMs)).toBe(id)
  for (const { fromMs, isPaused, toMs } of spans)
    for (let dueMs = 1000 * Math.ceil((fromMs + 50) / 1000); dueMs < toMs - 50; dueMs += 1000) {
      const id = runs.get(dueMs)
      const when = `seed ${seed}, ${dueMs} in ${JSON.stringify(spans)}`
      if (isPaused) expect(id === undefined || startedByBackfill.has(id), when).toBe(true)
      // A tick that is late when the pause begins is skipped, and only real time makes one late.
      else if (dueMs < toMs - (world.isReal ? 5_000 : 2_000)) expect(id, when).toBeDefined()
    }
}
