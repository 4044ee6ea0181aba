/** The signals of jobs in a queue that one node has. */

import { copiedText } from '../../../../../core/base/index.ts'
import {
  JOB_PARTS,
  type JobPart,
  LASTING_KEYS_KEPT,
  type NewJobSignal,
  numberedPart,
  SIGNAL_KEY_AGES,
  waitOf,
} from '../../../../storage/index.ts'
import {
  type Closing,
  ERASED_REFUSAL,
  GENERATED_SIGNAL_ID,
  hasTags,
  type JobState,
  type Tags,
  tagsIn,
} from '../../../../wire/index.ts'
import { relayIn } from '../../../front/jobs/descendant-parts.ts'
import { blockedParts, newRow } from '../../../front/jobs/job-entries.ts'
import { JobMovingError } from '../../../front/jobs/job-errors.ts'
import {
  SIGNAL_OUTCOMES,
  SIGNALS_MAX,
  type SignalOrigin,
} from '../../../front/jobs/job-life-cycle.ts'
import { keyOf, tagParts, traceIdOf } from '../../../front/jobs/job-parts.ts'
import type { BlockAnswer, BlockedJob } from '../../../front/jobs/job-store.ts'
import type { Predecessor, Signalled, SignalStore } from '../../../front/jobs/signal-store.ts'
import type { StepClaim } from '../../../front/jobs/step-store.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { JobArchive } from './job-archive.ts'
import type { JobRecords } from './job-records.ts'
import type { JobTurns } from './job-turns.ts'
import { copyToKeep, storeKept } from './local-kept-runs.ts'

/** The parts that a new run takes over from the ended run with the same id. */
const KEPT_BY_NEW_RUN = [
  JOB_PARTS.signalKey,
  JOB_PARTS.answer,
  JOB_PARTS.merged,
  JOB_PARTS.followsKept,
]
const ROUNDING_MS = 1

export class LocalSignals implements SignalStore {
  readonly #state: LocalQueueState
  readonly #records: JobRecords
  readonly #turns: JobTurns

  constructor(state: LocalQueueState, turns: JobTurns) {
    this.#state = state
    this.#records = state.jobs
    this.#turns = turns
  }

  add(id: string, signal: NewJobSignal, origin: SignalOrigin, caller?: string): Promise<Signalled> {
    const { journal, name, observer } = this.#state
    const [records, turns] = [this.#records, this.#turns]
    const runs = origin !== 'node' ? observer?.meters?.runs : undefined
    return turns.inTurn(id, async () => {
      const [count, [repeated], waits, isMeant, isLate] = await Promise.all([
        turns.signalCount(id),
        turns.parts(id, keyPart(signal)),
        runs && turns.parts(id, JOB_PARTS.wait),
        origin !== 'node' || this.#isMeantFor(id, signal),
        signal.sent && this.#mayBeLate(id, signal.sent),
      ])
      const job = await turns.row(id)
      if (turns.isMoving(job)) throw new JobMovingError(name, id)
      const stage = records.stageOf(job)
      const state = reportedState(stage)
      if (repeated !== undefined) return { outcome: 'repeated', state }
      if (isLate) return { outcome: 'refused', state: 'removed', nowMs: records.nowMs() }
      const outcome = SIGNAL_OUTCOMES[stage][origin]
      if (job === undefined || outcome !== 'stored') return { outcome, state }
      if (!isMeant || this.#state.tombstones.refusesSignal(id, signal))
        return { outcome: 'refused', state: 'unknown' }
      if (signal.start !== undefined && records.slots?.isCancelling(id))
        return { outcome: 'ending', state }
      if (count >= SIGNALS_MAX[origin]) return { outcome: 'full', state }
      journal?.checkSaved()
      records.archive.writeParts(id, this.partsOf(signal, count))
      records.wake(job)
      records.signalled(id, count + 1)
      await journal?.written()
      runs?.signalled(name, signal.name, waitOf(job, waits?.[0]?.value), caller)
      return { outcome, state }
    })
  }

  /** A run that was stored without a list of descendants names a relay only in a step. */
  async #isMeantFor(id: string, { name }: NewJobSignal): Promise<boolean> {
    if (relayIn(name) !== name) return true
    const [link] = await this.#turns.parts(id, JOB_PARTS.descendant + name)
    return link !== undefined || this.#turns.isInSteps(id, JSON.stringify(name))
  }

  /** See `NewJobSignal.sent`. A run began in the future if the clock was set back. */
  async #mayBeLate(
    id: string,
    { ageMs, seenMs }: NonNullable<NewJobSignal['sent']>,
  ): Promise<boolean> {
    if (seenMs === undefined) return (await this.#turns.parts(id, JOB_PARTS.followsKept)).length > 0
    const [replaced] = await this.#turns.parts(id, JOB_PARTS.replaced)
    const [beganMs, nowMs] = [Number(replaced?.value ?? 0), this.#records.nowMs()]
    return beganMs > Math.min(seenMs, nowMs - ageMs + ROUNDING_MS) && beganMs <= nowMs
  }

  close(claim: StepClaim, signalsSeen: number): Promise<Closing> {
    return this.#turns.inTurn(claim.id, async () => {
      const count = await this.#turns.signalCount(claim.id)
      const job = this.#turns.delivered(claim) && this.#records.queued.get(claim.id)
      if (job === undefined) return 'lost'
      if (count > signalsSeen) return 'signalled'
      this.#records.apply('close', job)
      // The delivery of a remote worker outlives a restart of the node.
      await this.#state.journal?.written()
      return 'closed'
    })
  }

  start(
    id: string,
    job: BlockedJob,
    signal: NewJobSignal,
    ended?: Predecessor,
  ): Promise<BlockAnswer> {
    const { journal, name } = this.#state
    const [records, turns] = [this.#records, this.#turns]
    return turns.inTurn(id, async () => {
      const copy = ended?.keeping && (await copyToKeep(this.#state, turns, id, ended.keeping))
      const keys = await turns.allParts(id, JOB_PARTS.signalKey)
      const parts = await records.archive.table.jobPartSizes(name, id, '')
      const known = await turns.row(id)
      if (turns.isMoving(known)) throw new JobMovingError(name, id)
      if (this.#state.tombstones.refusesSignal(id, signal))
        return { isNew: false, problem: ERASED_REFUSAL }
      const isSame = known?.state === ended?.job.state && known?.sinceMs === ended?.job.sinceMs
      const isRepeated = keys.some((key) => key.name === keyPart(signal))
      if (!isSame || isRepeated || this.#isInUse(id)) return { isNew: false }
      const problem = this.#state.blockProblem(records.blocked.size, job)
      if (problem !== undefined) return { isNew: false, problem }
      journal?.checkSaved()
      const isKept = copy !== undefined && storeKept(this.#state, id, copy)
      this.#clear(id, parts, { withDescendants: isKept || changesTags(ended?.job.tags, job) })
      ageSignalKeys(records.archive, id, keys)
      const { options } = job
      const inherited = (ended?.signals ?? []).map((value, place) => ({
        name: numberedPart(JOB_PARTS.signal, place),
        value,
      }))
      const fresh = newRow(id, 'blocked', records.nowMs())
      records.apply('start', known ?? { ...fresh, state: 'unknown' }, {
        row: { ...fresh, key: keyOf(options), traceId: traceIdOf(options), wakeMs: 0 },
        parts: [
          ...blockedParts(job),
          ...tagParts(options),
          ...(known ? [{ name: JOB_PARTS.replaced, value: String(fresh.submittedMs) }] : []),
          ...(isKept ? [{ name: JOB_PARTS.followsKept, value: '' }] : []),
          ...inherited,
          ...this.partsOf(signal, inherited.length),
        ],
      })
      await journal?.written()
      return { isNew: true }
    })
  }

  /** Deletes the parts of an ended run that its successor does not take over. */
  #clear(
    id: string,
    parts: readonly Pick<JobPart, 'name'>[],
    { withDescendants }: { readonly withDescendants: boolean },
  ): void {
    const kept = withDescendants ? KEPT_BY_NEW_RUN : [...KEPT_BY_NEW_RUN, JOB_PARTS.descendant]
    for (const { name } of parts)
      if (!kept.some((prefix) => name.startsWith(prefix)))
        this.#records.archive.write(['jobPart', id, name, null])
  }

  #isInUse(id: string): boolean {
    const { deadLetters, jobs, messages } = this.#state
    return messages.get(id) !== undefined || deadLetters.isReserved(id) || jobs.archive.isPinned(id)
  }

  followEnded(listener: (id: string) => void): void {
    this.#records.onEnded(listener)
  }

  partsOf(signal: NewJobSignal, place: number): JobPart[] {
    const { key, name, start, value } = signal
    const isLasting = start !== undefined || key.startsWith(GENERATED_SIGNAL_ID)
    const more = start === undefined ? '' : `,"start":${start}`
    const text = `{"name":${JSON.stringify(name)},"at":${this.#state.env.clock.wall()},"value":${value}${more}}`
    return [
      { name: numberedPart(JOB_PARTS.signal, place), value: copiedText(text) },
      { name: keyPart(signal), value: isLasting ? SIGNAL_KEY_AGES.lasting : SIGNAL_KEY_AGES.fresh },
      { name: JOB_PARTS.signalCount, value: String(place + 1) },
    ]
  }
}

/**
 * Called when a run starts over. `SIGNAL_KEY_AGES` has the rules.
 * @param keys All keys of the run.
 */
export function ageSignalKeys(archive: JobArchive, id: string, keys: readonly JobPart[]): void {
  const { fresh, lasting, old, round } = SIGNAL_KEY_AGES
  const write = (name: string, value: string | null) => archive.write(['jobPart', id, name, value])
  const rounds = keys.map(({ value }) => value).filter((value) => value.startsWith(round))
  const latest = Number(rounds.sort().at(-1)?.slice(round.length) ?? 0)
  const ending = numberedPart(round, latest + 1)
  for (const { value } of keys) if (value === lasting) rounds.push(ending)
  const oldestKept = rounds.at(-LASTING_KEYS_KEPT) ?? round
  for (const { name, value } of keys)
    if (value === fresh) write(name, old)
    else if (value === lasting) write(name, ending)
    else if (value === old || value < oldestKept) write(name, null)
}

/**
 * A run with other tags may serve another customer, whose erasure must spare the earlier children.
 */
function changesTags(before: Tags | undefined, { options }: BlockedJob): boolean {
  const tags = tagsIn(options.headers ?? undefined)
  return tags !== undefined && !(hasTags(before, tags) && hasTags(tags, before ?? {}))
}

/** The space keeps one key from being the prefix of another. */
export function keyPart({ key }: NewJobSignal): string {
  return `${JOB_PARTS.signalKey}${key} `
}

function reportedState(stage: keyof typeof SIGNAL_OUTCOMES): JobState {
  return stage === 'running' || stage === 'closed' ? 'waiting' : stage
}
