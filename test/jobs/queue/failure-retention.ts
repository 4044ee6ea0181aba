/** How long failed runs stay, on every storage. */
import { expect } from 'vitest'
import { RawJson } from '../../../src/core/wire/index.ts'
import { jobOptions } from '../../../src/jobs/server/front/jobs/job-store.ts'
import type { Queue } from '../../../src/jobs/server/front/queue.ts'
import { doubtAbout } from '../../../src/jobs/server/jobs/missing-runs.ts'
import type { FoundSchedule } from '../../../src/jobs/server/registry/queue-catalog.ts'
import type { QueueConfig } from '../../../src/jobs/wire/index.ts'

const DAY_MS = 86_400_000
export const KEEPING = { keep_failed_runs: true, max_retries: 0 }
const STEP = { name: 'step/00000000', value: '[]' }

export interface Retention {
  readonly queue: Queue
  /** Lets this time pass, and prunes. */
  pass(days: number): Promise<void>
  nowMs(): number
  logged(): string
}

export async function end({ pass, queue }: Retention, state: string, ...ids: string[]) {
  for (const id of ids) {
    await queue.enqueue({ id, topic: 'q', payload: new RawJson('1'), options: jobOptions({}) })
    expect(await queue.receive({ subscriberId: 'c' })).toHaveLength(1)
    await queue.jobs.addParts([{ id, ...STEP }])
    if (state === 'completed') await queue.jobs.complete(id, 'c', undefined, '1')
    else await queue.durably.reject(id, 'c', { requeue: false })
    await pass(0)
  }
}

/** Returns those of the jobs that still have their step. */
export async function left({ queue }: Retention, ...ids: string[]): Promise<string[]> {
  const steps = await Promise.all(ids.map((id) => queue.jobs.parts(id, STEP.name, '')))
  return ids.filter((_, at) => steps[at]?.length === 1)
}

export const CASES: [string, Partial<QueueConfig>, (r: Retention) => Promise<void>][] = [
  [
    'stays as long as its dead letter, however many others succeed',
    { keep_jobs_max: 1 },
    async (r) => {
      await end(r, 'failed', 'a', 'b')
      await end(r, 'completed', 'c', 'd')
      expect(await left(r, 'a', 'b', 'c', 'd')).toEqual(['a', 'b', 'd'])
      await r.pass(90)
      expect(r.logged()).not.toContain('deletes failed runs')
      expect(await r.queue.durably.redrive('a')).toBe(1)
      await r.queue.operations.removeLetters(['b'])
      await r.pass(0)
      expect(await left(r, 'a', 'b', 'd')).toEqual(['a'])
    },
  ],
  [
    'stays for 30 days without a dead letter, if it is among the newest or is held',
    { keep_jobs_max: 2, dead_letters_max: 1 },
    async (r) => {
      await end(r, 'failed', 'held')
      await r.queue.jobs.addParts([{ id: 'held', name: 'hold/parent', value: '' }])
      await end(r, 'failed', 'a', 'b', 'c', 'd')
      expect(await left(r, 'held', 'a', 'b', 'c', 'd')).toEqual(['held', 'b', 'c', 'd'])
      expect(r.logged()).toMatch(/deletes failed runs .*1 so far, such as a\)/)
      await r.pass(29)
      expect(await left(r, 'held', 'b', 'c', 'd')).toEqual(['b', 'c', 'd'])
      await r.pass(1)
      expect(await left(r, 'b', 'c', 'd')).toEqual(['d'])
    },
  ],
  [
    'is deleted with its dead letter after a chosen time',
    { keep_jobs_seconds: 3 * 86_400 },
    async (r) => {
      await end(r, 'failed', 'a')
      await r.pass(2)
      await end(r, 'failed', 'b')
      await r.pass(2)
      expect(await left(r, 'a', 'b')).toEqual(['b'])
      expect(await r.queue.durably.redrive()).toBe(1)
      expect(r.logged()).toContain('keeps them for 259200 s')
    },
  ],
  [
    'is pruned like other jobs once the option is off',
    {},
    async (r) => {
      await end(r, 'failed', 'a')
      await r.pass(2)
      expect(await left(r, 'a')).toEqual(['a'])
      r.queue.reconfigure({ ...r.queue.config, keep_failed_runs: false })
      await r.pass(0)
      expect(await left(r, 'a')).toEqual([])
      expect(await r.queue.durably.redrive()).toBe(1)
    },
  ],
  [
    'does not make a backfill believe that the later runs are still there',
    {},
    async (r) => {
      await end(r, 'failed', 'a')
      await r.pass(3)
      const schedule = { nowMs: r.nowMs(), schedule: {} } as FoundSchedule
      const doubt = await doubtAbout(r.queue, schedule, r.nowMs() - 2 * DAY_MS, undefined)
      expect(doubt).toContain('may have been pruned')
    },
  ],
]
