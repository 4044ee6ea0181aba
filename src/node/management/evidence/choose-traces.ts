/** Chooses the trace that shows a problem best, and a good one to compare it with. */
import { type NestedStep, POOL_STEP } from '../../../core/base/index.ts'
import {
  isSlow,
  type SlowPart,
  shownSubject,
  type TraceExamples,
} from '../../../core/telemetry/index.ts'
import type { KeptSpan, WorkSubject } from '../../../core/wire/index.ts'
import { failingPartOf, slowPartOf } from '../../../observe/diagnosis/index.ts'

export interface BadWork extends WorkSubject {
  readonly symptom?: string | undefined
  readonly lost?: string | undefined
  /** When the work became bad, in Unix seconds. */
  readonly since: number
}

/** Work that a detector calls slower may be far from the limit of a slow trace. */
const SLOWER_FACTOR = 1.5

export function chooseTraces(
  work: BadWork,
  spans: readonly KeptSpan[],
  usual: TraceExamples['usual'],
): {
  readonly bad: KeptSpan | undefined
  readonly good: KeptSpan | undefined
  readonly slowPart?: SlowPart | undefined
} {
  const { kind, lost, since, symptom } = work
  const isSlower = ({ ms, subject }: KeptSpan): boolean =>
    isSlow(ms, usual.of(subject)) ||
    ms >= SLOWER_FACTOR * (usual.of(subject) ?? Number.POSITIVE_INFINITY)
  const isBad = (span: KeptSpan): boolean => {
    if (lost === 'refused') return span.is_refused === true
    // An abandoned call has an error, and an abandoned HTTP request has none.
    if (lost === 'abandoned') return span.is_abandoned ?? (kind !== 'route' && span.error !== '')
    if (kind !== 'dependency')
      return !span.is_refused && (symptom === 'slow' ? !span.error && isSlower(span) : !!span.error)
    const requests = requestsOf(span, work)
    if (symptom !== 'slow') return requests.some(({ error }) => error !== '')
    const waitedMs = requests.reduce((sum, step) => sum + stepMs(step, span), 0)
    // Another fault may have most of the time, so more than the usual whole is enough too.
    const enoughMs = Math.min(span.ms / 2, usual.of(span.subject) ?? span.ms)
    return isSlower(span) && waitedMs >= enoughMs
  }
  const own = spans.filter((span) => isOf(span, work)).sort((a, b) => b.at - a.at)
  const candidates = own.filter((span) => span.at + span.ms / 1000 >= since && isBad(span))
  const isWait = symptom === 'slow' || lost === 'abandoned'
  // A refusal that has an exception is the most informative, so it is preferred.
  const rank = (span: KeptSpan): number => (isWait ? weightOf(span) : Number(!!span.stack))
  const [bad] = candidates.sort((a, b) => rank(b) - rank(a))

  const troubled = new Set(spans.filter(hasTrouble).map(({ trace }) => trace))
  const good = own.find(
    (span) =>
      !troubled.has(span.trace) &&
      span.trace !== bad?.trace &&
      !isBad(span) &&
      !(isWait ? isSlower(span) : isSlow(span.ms, usual.of(span.subject))) &&
      (bad === undefined || kind !== 'dependency' || span.name === bad.name),
  )
  if (kind !== 'dependency') return { bad, good }
  if (symptom !== 'slow')
    return {
      bad,
      good,
      slowPart: failingPartOf(candidates.flatMap((one) => requestsOf(one, work))),
    }
  const timed = (span: KeptSpan) =>
    requestsOf(span, work)
      // A wait for the pool is no request to the server, unless it has opened a connection.
      .filter(({ connection, name }) => name === work.name || connection !== undefined)
      .map((step) => ({ ...step, ms: stepMs(step, span) }))
  const recent = own.filter((span) => span.at + span.ms / 1000 >= since)
  return { bad, good, slowPart: slowPartOf(candidates.flatMap(timed), recent.flatMap(timed)) }
}

/** A dependency has no spans, so the work that has used it stands for it. */
function isOf(span: KeptSpan, work: WorkSubject): boolean {
  if (work.kind === 'dependency') return requestsOf(span, work).length > 0
  return [span.subject, shownSubject(span.subject)].some(
    ({ kind, name }) => kind === work.kind && name === work.name,
  )
}

function requestsOf({ steps }: KeptSpan, dependency: WorkSubject): NestedStep[] {
  return steps.filter(({ name }) => [dependency.name, dependency.name + POOL_STEP].includes(name))
}

export function hasTrouble({
  error,
  is_abandoned,
}: Pick<KeptSpan, 'error' | 'is_abandoned'>): boolean {
  return error !== '' || is_abandoned === true
}

/**
 * Work that is stuck in a request explains more than the work that has queued up behind it. So the
 * time of the longest request counts twice, unless that was only a wait for a pool.
 */
function weightOf(span: KeptSpan): number {
  const requests = span.steps.filter(({ is_part, name }) => !is_part && !name.endsWith(POOL_STEP))
  return span.ms + Math.max(0, ...requests.map((step) => stepMs(step, span)))
}

function stepMs(step: NestedStep, span: KeptSpan): number {
  return step.ms ?? span.ms - step.offset_ms
}
