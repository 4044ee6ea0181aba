/**
 * Decides what a fork copies from the history of a run.
 *
 * The history is cut where the chosen step, or a step inside it, has its first record. Of each step
 * that had ended for good before the cut, the fork gets the last record. A step that was open at
 * the cut is left out, so that the fork begins it anew. The fork therefore has no deadline, permit
 * or open job of the original, and cannot cancel or retry one of its children.
 */
import { counted } from '../../../core/base/index.ts'
import { workflowOfQueue } from '../../../core/wire/index.ts'
import {
  type ForkPlan,
  JOB_RELAY_PREFIX,
  LENDERS_SIGNAL,
  noteUsedSignal,
  REQUEST_SIGNAL_PREFIX,
  type SignalRecord,
  type StepRecord,
} from '../../wire/index.ts'
import { jobOfStep } from '../front/jobs/descendant-parts.ts'
import type { AbandonedJob } from './planned-jobs.ts'

export interface OriginalRun {
  readonly isOpen: boolean
  /** The queues of the runs and jobs that wait for it, or have done so. */
  readonly parents: readonly string[]
  readonly records: readonly StepRecord[]
  readonly signals: readonly SignalRecord[]
}

export interface ForkChoice {
  readonly step: string
  /** Whether the fork also gets the signals that no copied step has taken. */
  readonly copiesSignals: boolean
  /** Whether the fork takes the place of the original. See replace-run.ts. */
  readonly replaces: boolean
}

export interface ForkedHistory {
  /** The first one is a `start` note. */
  readonly records: readonly StepRecord[]
  readonly signals: readonly SignalRecord[]
  readonly plan: ForkPlan
  /** The open jobs that only the original needs. A fork adopts those with a chosen id. */
  readonly abandoned: readonly AbandonedJob[]
}

interface Placed {
  readonly record: StepRecord
  readonly place: number
}

type Warning = ForkPlan['warnings'][number]

const REPEATS_LISTED = 100
const NAMES_LISTED = 5

export function forkHistory(
  run: OriginalRun,
  { copiesSignals, replaces, step }: ForkChoice,
): ForkedHistory | { readonly refusal: string } {
  const steps = new Steps(run.records)
  const first = steps.all.find(({ record }) => steps.isWithin(record, (name) => name === step))
  if (first === undefined) {
    const names = [...steps.last.keys()]
    const others = names.length === 0 ? 'it has none yet' : `choose one of ${listOf(names)}`
    return { refusal: `it has stored no step '${step}' since it last started over; ${others}` }
  }
  const cancelledAt = run.records.findIndex(({ note }) => note === 'cancellation')
  const { after } = (steps.all.find(({ record }) => record.name === step) ?? first).record
  if (cancelledAt !== -1 && after > cancelledAt)
    return {
      refusal: `step '${step}' belongs to its cleanup; choose a step before its cancellation`,
    }
  const cut = cancelledAt === -1 ? first.place : Math.min(first.place, cancelledAt)
  const copied = steps.endedBefore(cut, after)
  const names = new Set(copied.map(({ record }) => record.name))
  const repeated = [...steps.last.values()]
    .map(({ record }) => record)
    .filter((record) => hasEffect(record) && !steps.isWithin(record, (name) => names.has(name)))
  const chosen = repeated.filter((record) => steps.hasChosenId(record))
  const shared = chosen.find(({ is_tied, state }) => state === 'waiting' && is_tied)
  const staysOpen = run.isOpen && !replaces
  if (staysOpen && shared !== undefined)
    return {
      refusal: `its step '${shared.name}' waits for job ${shared.job?.job_id}, whose id the code has chosen, so the fork could adopt and cancel that job; wait until it has ended, or cancel the run`,
    }

  const tied = [...steps.last.values()]
    .map(({ record }) => record)
    .filter((one) => one.state === 'waiting' && one.is_tied && !steps.hasChosenId(one))
  const notTold = replaces ? undefined : notToldOf(run)
  const owed = new Set(replaces ? owedSignals(run) : [])
  const taken = new Set([...copied.map(({ record }) => record.signal), ...owed])
  const isLeft = ({ name }: SignalRecord, place: number) =>
    !taken.has(place) && !name.startsWith(JOB_RELAY_PREFIX)
  const places = [...run.signals.keys()].filter(
    (place) =>
      taken.has(place) || (copiesSignals && isLeft(run.signals[place] as SignalRecord, place)),
  )
  const cleanup = copied.length === 0 ? undefined : steps.cleanupAfter(cut, cancelledAt)
  return {
    records: renumbered(run.records, cut, copied, places),
    // With `start`, an unused signal would make the fork begin again.
    signals: places.map((place) => {
      const { start: _, ...signal } = run.signals[place] as SignalRecord
      return owed.has(place) ? (run.signals[place] as SignalRecord) : signal
    }),
    abandoned: tied.flatMap((record) => {
      const job = jobOfStep(record)
      return job ? { ...job, ...(!record.is_submitted && { relay: record.relay }) } : []
    }),
    plan: {
      copiedSteps: copied.length,
      repeats: repeated.slice(0, REPEATS_LISTED).map(effectOf),
      repeatCount: repeated.length,
      ...(notTold && { notTold }),
      ...(replaces && { cancels: tied.map(({ name }) => name) }),
      warnings: warningsOf({
        isOpen: staysOpen,
        notTold,
        cleanup,
        chosen: chosen.map(({ name }) => name),
        signals: copiesSignals ? [] : run.signals.filter(isLeft).map(({ name }) => name),
      }),
    },
  }
}

/** Returns the places of the signals that the run has accepted, and has yet to act on. */
function owedSignals({ isOpen, records, signals }: OriginalRun): number[] {
  const used = new Set<number>()
  for (const record of records) noteUsedSignal(used, record)
  const answered = new Set(records.map(({ answer }) => answer?.key))
  const isOwed = ({ name, value }: SignalRecord, place: number): boolean => {
    // The callers of an ended run have been told that they get no answer.
    if (name.startsWith(REQUEST_SIGNAL_PREFIX))
      return isOpen && !answered.has((value as { readonly key: string }).key)
    if (name === LENDERS_SIGNAL) return isOpen
    return !used.has(place) && !name.startsWith(JOB_RELAY_PREFIX)
  }
  return signals.flatMap((signal, place) => (isOwed(signal, place) ? place : []))
}

function notToldOf({ isOpen, parents }: OriginalRun): string | undefined {
  if (!isOpen && parents.length === 0) return undefined
  const names = listOf([...new Set(parents.map((queue) => workflowOfQueue(queue) ?? queue))])
  const risk = isOpen ? ', and gets an error if you cancel the original' : ''
  const ofParent = names && `The parent in ${names} does not get the result of the fork${risk}. `
  return `${ofParent}Signals, requests, events and pages that use the original's id do not reach the fork. Choose 'replace' to let the fork take its place.`
}

/** Describes a plan to an operator. */
export function planText(plan: ForkPlan): string {
  const { cancels, copiedSteps, notTold, repeatCount, repeats, warnings } = plan
  const effects = repeats.map(({ kind, step }) => `${kind} '${step}'`).slice(0, 2 * NAMES_LISTED)
  const more = repeatCount > effects.length ? ` and ${repeatCount - effects.length} more` : ''
  return [
    `The fork gets the outcomes of ${counted(copiedSteps, 'step')}.`,
    repeatCount === 0
      ? 'No stored effect happens again.'
      : `These effects happen again, with new idempotency keys: ${effects.join(', ')}${more}.`,
    ...warnings.map(({ message }) => message),
    ...(notTold && !warnings.some(({ code }) => code === 'original_open') ? [notTold] : []),
    ...(cancels
      ? ["It takes the original's place, whose later steps, output and outcome are deleted."]
      : []),
    ...(cancels?.length ? [`The open jobs of ${listOf(cancels)} are cancelled.`] : []),
  ].join(' ')
}

/** The records of a run that belong to its steps. */
class Steps {
  readonly all: readonly Placed[]
  readonly last = new Map<string, Placed>()
  /** The ids that the engine has generated for jobs. Each is also in the name of a relay. */
  readonly #generatedIds = new Set<string>()

  constructor(records: readonly StepRecord[]) {
    this.all = records
      .map((record, place) => ({ record, place }))
      .filter(({ record }) => record.note === undefined && record.followed_by === undefined)
    for (const placed of this.all) {
      const { job, name, relay } = placed.record
      this.last.set(name, placed)
      if (relay !== undefined && job?.job_id.endsWith(relay.slice(JOB_RELAY_PREFIX.length)))
        this.#generatedIds.add(job.job_id)
    }
  }

  /** Whether the step of this record, or one inside which it has begun, has a matching name. */
  isWithin(record: StepRecord, matches: (name: string) => boolean): boolean {
    // Deploys can make two steps each begin inside the other.
    const passed = new Set<string>()
    for (let name: string | undefined = record.name; name !== undefined && !passed.has(name);) {
      if (matches(name)) return true
      passed.add(name)
      name = this.last.get(name)?.record.inside
    }
    return false
  }

  hasChosenId({ job }: StepRecord): boolean {
    return job !== undefined && !this.#generatedIds.has(job.job_id)
  }

  /**
   * Returns the last records of the steps that had ended before the cut. As in a retry, a failure
   * counts only if the function has gone on from it.
   * @param chosenAfter The `after` of the step at the cut.
   */
  endedBefore(cut: number, chosenAfter: number): Placed[] {
    const ended = [...this.last.values()]
      .filter(({ place, record }) => place < cut && record.state !== 'waiting')
      .sort((a, b) => a.place - b.place)
    const succeeded = ended.filter(({ record }) => record.state !== 'failed')
    const seen = succeeded.reduce((most, { record }) => Math.max(most, record.after), chosenAfter)
    const seenInTry = new Map<string | undefined, number>()
    for (const { after, retry } of this.all.map(({ record }) => record))
      seenInTry.set(retry, Math.max(seenInTry.get(retry) ?? 0, after))
    return ended.filter(
      ({ place, record: { retry, state } }) =>
        state !== 'failed' || place < Math.min(seen, seenInTry.get(retry) ?? 0),
    )
  }

  /** Returns the first effect that the run has begun after a failure or its cancellation. */
  cleanupAfter(cut: number, cancelledAt: number): string | undefined {
    const troubleAt = [...this.last.values()]
      .filter(({ place, record }) => place >= cut && isOwnFailure(record))
      .reduce(
        (first, { place }) => Math.min(first, place),
        cancelledAt === -1 ? Number.POSITIVE_INFINITY : cancelledAt,
      )
    return this.all.find(({ record }) => record.after > troubleAt && hasEffect(record))?.record.name
  }
}

/** Returns the records of the fork, whose references count the fork's records and signals. */
function renumbered(
  records: readonly StepRecord[],
  cut: number,
  copied: readonly Placed[],
  signalPlaces: readonly number[],
): StepRecord[] {
  const copiedPlaces = new Set(copied.map(({ place }) => place))
  const signals = new Map(signalPlaces.map((place, at) => [place as number | undefined, at]))
  const { at, started_at } = records[0] as StepRecord
  const start = records.find(({ note }) => note === 'start') ?? {
    ...({ name: '(start)', note: 'start', kind: 'step', state: 'completed' } as const),
    ...{ at, started_at, after: -1, result: {} },
  }
  const result = [withoutTies(start)]
  /** For each `after` of the original, that of the fork. */
  const seen = [0]
  for (const [place, record] of records.slice(0, cut).entries()) {
    if (record.note === 'patch' || record.note === 'unpatched') result.push(withoutTies(record))
    if (copiedPlaces.has(place)) {
      const after = seen[record.after] ?? 0
      result.push({ ...withoutTies(record), after, signal: signals.get(record.signal) })
    }
    seen.push(copiedPlaces.has(place) ? result.length : (seen.at(-1) as number))
  }
  return result
}

/** A step that has failed may run again, and would then resume the job that its record names. */
function withoutTies(record: StepRecord): StepRecord {
  return {
    ...record,
    ...{ input: undefined, origin: undefined, output: undefined },
    ...{ relay: undefined, retry: undefined, answer: undefined, answered: undefined },
    job: record.state === 'completed' ? record.job : undefined,
  }
}

function warningsOf(facts: {
  readonly isOpen: boolean
  readonly notTold: string | undefined
  readonly cleanup: string | undefined
  readonly chosen: readonly string[]
  readonly signals: readonly string[]
}): Warning[] {
  const { chosen, cleanup, isOpen, notTold, signals } = facts
  const messages: Record<Warning['code'], string | false> = {
    original_open:
      isOpen &&
      `The original is still open, so its running and later steps happen in both runs unless you cancel it. ${notTold}`,
    cleaned_up:
      cleanup !== undefined &&
      `The original has run step '${cleanup}' after a failure or a cancellation, which may have undone the copied steps.`,
    chosen_ids:
      chosen.length > 0 &&
      `The code has chosen the ids of the jobs of ${listOf(chosen)}, so under the same id the fork gets the outcome of the original's job.`,
    signals_left:
      signals.length > 0 &&
      `The fork does not get ${counted(signals.length, 'signal')} of the original (${listOf([...new Set(signals)])}), unless you ask for a copy.`,
  }
  return Object.entries(messages).flatMap(([code, message]) =>
    message === false ? [] : { code: code as Warning['code'], message },
  )
}

function effectOf({ job, kind, name }: StepRecord): ForkPlan['repeats'][number] {
  const isChild = job !== undefined && workflowOfQueue(job.queue_name) !== undefined
  return { step: name, kind: isChild ? 'child' : (kind as 'step' | 'call' | 'job') }
}

/** The answer to a request is stored as a step, but has no work. */
function hasEffect({ answer, kind }: StepRecord): boolean {
  return (kind === 'step' && answer === undefined) || kind === 'call' || kind === 'job'
}

/** The function does not see the failure of an inner step, or of one that has lost a race. */
function isOwnFailure({ inside, is_cancelled, state }: StepRecord): boolean {
  return state === 'failed' && is_cancelled === undefined && inside === undefined
}

function listOf(names: readonly string[]): string {
  const listed = names.slice(0, NAMES_LISTED).map((name) => `'${name}'`)
  return [...listed, ...(names.length > NAMES_LISTED ? ['…'] : [])].join(', ')
}
