/** Reads the stored runs of a workflow, and judges those of a debounce or a batch. */
import { expect } from 'vitest'
import type { EventEffect, Node } from '../../../src/index.ts'
import {
  CANCEL_SIGNAL,
  type JobDetails,
  type JobHistoryPage,
  type JobPage,
} from '../../../src/jobs/wire/index.ts'
import type { Event, Run } from './model.ts'

export interface StoredRun extends Run {
  readonly id: string
  readonly startedMs: number
}

export interface Delivered extends Event {
  /** The event was stored between these two times. */
  readonly sentMs: number
  readonly confirmedMs: number
  readonly effects: readonly EventEffect[]
}

export const COLLECTING = {
  batch: { max: 4, maxMs: 700 },
  debounce: { quietMs: 400, maxMs: 700 },
}
/** The clocks of processes and storages round differently. */
const ROUNDING_MS = 10

export async function storedRuns(
  client: Pick<Node, 'callWith'>,
  workflow: string,
): Promise<StoredRun[]> {
  const ask = <T>(fun: string, kwargs: object) =>
    client.callWith(
      { kwargs: { queue_name: `workflow.${workflow}`, ...kwargs } },
      fun,
    ) as Promise<T>
  const { jobs } = await ask<JobPage>('queue_job_list', { query: { limit: 500 } })
  return Promise.all(
    jobs.map(async ({ job_id, state, submitted_at }) => {
      const { payload, result } = await ask<JobDetails<Event['data']>>('queue_job_details', {
        job_id,
        with_data: true,
      })
      const history = await ask<JobHistoryPage>('queue_job_history', { job_id })
      const signals = history.signals.map((text) => JSON.parse(text))
      // Whether a later signal still finds the run depends on the length of its cleanup.
      const end = signals.findIndex(({ name }) => name === CANCEL_SIGNAL)
      return {
        id: job_id,
        startedMs: 1000 * submitted_at,
        input: [result ?? payload].flat().map(({ n }) => n),
        signals: (end < 0 ? signals : signals.slice(0, end)).map(({ value }) => value.n),
        isCancelled: state === 'cancelled' || end >= 0,
      }
    }),
  )
}

/** Returns by how much the latest run has missed its time. */
export function judgeCollected(
  workflow: keyof typeof COLLECTING,
  events: readonly Delivered[],
  runs: readonly StoredRun[],
): number {
  const { max, maxMs, quietMs } = {
    max: Number.POSITIVE_INFINITY,
    quietMs: Number.POSITIVE_INFINITY,
    ...COLLECTING[workflow],
  }
  const byKey = events.toSorted((a, b) => a.data.key.localeCompare(b.data.key))
  const groups = Map.groupBy(
    byKey,
    ({ effects }) => effects.find((one) => one.workflow === workflow)?.runId,
  )
  expect(runs.map(({ id }) => id).sort()).toEqual([...groups.keys()].sort())
  expect([...groups.values()].flat(), 'each run has consecutive events').toEqual(byKey)
  const delays = runs.map(({ id, input, startedMs }) => {
    const group = groups.get(id) ?? []
    const [first, last] = [group[0], group.at(-1)] as [Delivered, Delivered]
    const dueMs = (time: 'sentMs' | 'confirmedMs') =>
      Math.min(first[time] + maxMs, last[time] + (group.length === max ? 0 : quietMs))
    expect(input).toEqual((workflow === 'batch' ? group : [last]).map(({ data }) => data.n))
    expect(first.data.key).toBe(last.data.key)
    expect(group.length).toBeLessThanOrEqual(max)
    expect(startedMs).toBeGreaterThan(dueMs('sentMs') - ROUNDING_MS)
    return startedMs - dueMs('confirmedMs')
  })
  return Math.max(0, ...delays)
}
