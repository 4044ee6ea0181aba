/** Gives the same random ends, holds and waits to a plain model of pruning and to a job table. */
import { deepStrictEqual } from 'node:assert'
import * as fc from 'fast-check'
import { JOB_PARTS } from '../../../src/jobs/storage/index.ts'
import { sampled } from '../../support/sampled.ts'

export interface Limits {
  readonly seconds: number
  readonly countMax: number
}

/** The jobs of one new queue. */
export interface PrunedTable {
  /** Adds a job that ends now, later than every job before it. */
  end(id: string): Promise<void>
  setPart(id: string, name: string, value: string | null): Promise<void>
  advance(seconds: number): Promise<void>
  /** Prunes, and resolves with the ids of the jobs that remain. */
  prune(limits: Limits): Promise<string[]>
}

const DAY = 86_400
const HOLD_DAYS = 7
const PARENT = `${JOB_PARTS.parent}book`

/** A job is chosen by its place among the latest ones. */
const job = fc.nat(3)
const operation = fc.oneof(
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('end' as const) }) },
  {
    weight: 8,
    arbitrary: fc.record({
      kind: fc.constantFrom('hold', 'hold', 'release', 'announce', 'link'),
      job,
      key: fc.constantFrom('a', 'b'),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('wait' as const), days: fc.nat(4) }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('prune' as const) }) },
)
const limits = fc.record({
  seconds: fc.constantFrom(0.5 * DAY, 2.5 * DAY, 9.5 * DAY),
  countMax: fc.constantFrom(1, 2, 100),
})

interface ModelJob {
  readonly id: string
  days: number
  readonly holds: Set<string>
  isAnnounced: boolean
  isLinked: boolean
}

function isHeld({ days, holds, isAnnounced, isLinked }: ModelJob): boolean {
  return days < HOLD_DAYS && (holds.size > 0 || (isAnnounced && !isLinked))
}

export function comparePruning(open: () => Promise<PrunedTable>, numRuns: number): Promise<void> {
  const operations = fc.array(operation, { maxLength: 60, size: 'max' })
  const property = fc.property(limits, operations, async (limit, all) => {
    const table = await open()
    /** The job that ended last comes first. */
    let jobs: ModelJob[] = []
    for (const [at, one] of all.entries()) {
      if (one.kind === 'end') {
        const id = `job-${at}`
        jobs.unshift({ id, days: 0, holds: new Set(), isAnnounced: false, isLinked: false })
        await table.end(id)
      } else if (one.kind === 'wait') {
        for (const ended of jobs) ended.days += one.days
        await table.advance(one.days * DAY)
      } else if (one.kind === 'prune') {
        jobs = jobs.filter(
          (ended, place) =>
            isHeld(ended) || (place < limit.countMax && ended.days * DAY < limit.seconds),
        )
        deepStrictEqual((await table.prune(limit)).sort(), jobs.map(({ id }) => id).sort())
      } else await changeHold(table, jobs[one.job], one)
    }
  })
  return fc.assert(property, { numRuns: sampled(numRuns) })
}

async function changeHold(
  table: PrunedTable,
  chosen: ModelJob | undefined,
  { key, kind }: { readonly kind: 'announce' | 'hold' | 'link' | 'release'; readonly key: string },
): Promise<void> {
  if (chosen === undefined) return
  switch (kind) {
    case 'hold':
      chosen.holds.add(key)
      return table.setPart(chosen.id, JOB_PARTS.hold + key, '')
    case 'release':
      chosen.holds.delete(key)
      return table.setPart(chosen.id, JOB_PARTS.hold + key, null)
    case 'announce':
      chosen.isAnnounced = true
      return table.setPart(chosen.id, JOB_PARTS.announcedHold, PARENT)
    case 'link':
      chosen.isLinked = true
      return table.setPart(chosen.id, PARENT, '{}')
  }
}
