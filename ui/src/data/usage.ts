/**
 * Finds out what the application uses, so that the menu and the overview can leave out the rest.
 * What has been seen once stays in use, because work that has stopped must not disappear.
 */

import { signal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import type { WorkSummary } from '../../../src/core/wire/monitoring/management-work.ts'
import type { WorkKind } from '../../../src/core/wire/monitoring/work-kinds.ts'
import { EVENTS_QUEUE } from '../../../src/jobs/wire/events.ts'
import { hasRuns } from '../parts/job-parts.tsx'
import { useAnswer } from './answer.ts'
import { ask } from './api.ts'
import { now, systems } from './fabric.ts'
import { connection } from './live.ts'
import { isPaused } from './updates.ts'
import { WORK_EVERY_MS } from './work-changes.ts'

/** Something is in use if work of one of the kinds was measured, or one of the lists has a row. */
export interface Signs {
  readonly kinds?: readonly WorkKind[]
  /** The types of lists in `/catalog`, or `clients`, `events` or `workflows`. */
  readonly lists?: readonly string[]
}

const EVERY_MS = 60_000
const DAY_SECONDS = 86_400
const EVERY_KIND = { all: 'true', routes: 'true' }

export const measuredKinds = signal<ReadonlySet<WorkKind>>(new Set())
/** Whether each list has had a row. It is undefined until the first survey has succeeded. */
const filledLists = signal<ReadonlyMap<string, boolean> | undefined>()
let surveyedUntil = 0

/** Returns false as long as that is not known. */
export function isUnused({ kinds = [], lists = [] }: Signs): boolean {
  const filled = filledLists.value
  return (
    filled !== undefined &&
    lists.every((type) => filled.get(type) === false) &&
    !kinds.some((kind) => measuredKinds.value.has(kind))
  )
}

/** Looks for these signs once a minute. */
export function useSurvey(signs: readonly Signs[]): void {
  const isReady = connection.value.state === 'live' && systems.value !== undefined
  useEffect(() => {
    if (!isReady) return undefined
    // After a failure, the result of the previous survey stays.
    const look = () => void survey(signs).catch(() => {})
    const timer = setInterval(() => document.hidden || isPaused.peek() || look(), EVERY_MS)
    look()
    return () => clearInterval(timer)
  }, [isReady, JSON.stringify(signs)])
}

/** It sends one request at a time, which leaves the browser's other connections to the page. */
async function survey(signs: readonly Signs[]): Promise<void> {
  const last = Math.min(DAY_SECONDS, Math.max(0, Math.ceil(now.peek() - surveyedUntil)) + 60)
  const { until, work } = await ask('/work', { query: { ...EVERY_KIND, last } })
  surveyedUntil = until
  noteKinds(work)
  const filled = new Map(filledLists.peek())
  for (const { kinds = [], lists = [] } of signs) {
    if (kinds.some((kind) => measuredKinds.peek().has(kind))) continue
    for (const type of lists) {
      if (lists.some((one) => filled.get(one))) break
      filled.set(type, (await lengthOf(type)) > 0)
    }
  }
  filledLists.value = filled
}

async function lengthOf(type: string): Promise<number> {
  if (type === 'clients') return (await ask('/clients', { query: { limit: 1 } })).connected
  if (type === 'workflows' || type === 'events') {
    const { queues } = await ask('/catalog?type=queues', { query: { limit: 1000 } })
    return queues.filter(type === 'events' ? ({ name }) => name === EVENTS_QUEUE : hasRuns).length
  }
  return (await ask('/catalog', { query: { type, limit: 1 } })).page.total
}

function noteKinds(work: readonly WorkSummary[]): void {
  const kinds = new Set([...measuredKinds.peek(), ...work.map(({ kind }) => kind)])
  if (kinds.size > measuredKinds.peek().size) measuredKinds.value = kinds
}

/** Polls the work of the last minute. It returns none while that cannot be read. */
export function useRecentWork(): readonly WorkSummary[] {
  const query = { ...EVERY_KIND, last: 60 }
  const { answer, problem } = useAnswer('/work', { query }, WORK_EVERY_MS).value
  useEffect(() => noteKinds(answer?.work ?? []), [answer])
  return (problem === undefined && answer?.work) || []
}
