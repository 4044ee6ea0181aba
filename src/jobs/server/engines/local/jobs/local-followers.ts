/** The followers of jobs in a queue that one node has. It finds only those that are in memory. */
import { type Absorption, hasEnded, JOB_PARTS, type JobRow } from '../../../../storage/index.ts'
import {
  FOLLOWER_CHARACTERS_MAX,
  type Follower,
  type FollowerStore,
  untilGap,
} from '../../../front/follower-store.ts'
import { SIGNALS_MAX } from '../../../front/jobs/job-life-cycle.ts'
import type { JobStore } from '../../../front/jobs/job-store.ts'
import type { StepClaim } from '../../../front/jobs/step-store.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { MessageLifecycle } from '../message-lifecycle.ts'
import type { PendingMessages } from '../pending-messages.ts'
import type { JobTurns } from './job-turns.ts'
import { keyPart, type LocalSignals } from './local-signals.ts'

interface FollowerParts {
  readonly jobs: Pick<JobStore, 'complete'> & { readonly signals: LocalSignals }
  readonly lifecycle: MessageLifecycle
  readonly pending: PendingMessages
  readonly turns: JobTurns
}

type Recipient = Absorption['recipients'][number]

export class LocalFollowers implements FollowerStore {
  readonly #state: LocalQueueState
  readonly #parts: FollowerParts

  constructor(state: LocalQueueState, parts: FollowerParts) {
    this.#state = state
    this.#parts = parts
  }

  async list(claim: StepClaim, max: number): Promise<Follower[]> {
    const { pending, turns } = this.#parts
    const holder = turns.delivered(claim)
    if (holder === undefined || !this.#state.gate.isOpen) return []
    let characters = 0
    const followers = pending.behind(holder, max).map(async ({ isPagedOut, message }) => {
      const job = this.#state.jobs.queued.get(message.message_id)
      characters += message.payload.text.length
      if (job === undefined || isPagedOut || characters > FOLLOWER_CHARACTERS_MAX) return undefined
      const steps = await turns.parts(job.id, JOB_PARTS.step)
      return steps.length > 0 ? undefined : { message, submittedMs: job.submittedMs }
    })
    return untilGap(await Promise.all(followers))
  }

  absorb(claim: StepClaim, absorption: Absorption): Promise<boolean> {
    const inTurns = ([id, ...others]: readonly string[]): Promise<boolean> =>
      id === undefined
        ? this.#absorb(claim, absorption)
        : this.#parts.turns.inTurn(id, () => inTurns(others))
    return inTurns(absorption.recipients.map(({ id }) => id).sort())
  }

  async #absorb(claim: StepClaim, { completed, recipients }: Absorption): Promise<boolean> {
    const { gate, jobs: records, journal, messages } = this.#state
    const { jobs, lifecycle, pending, turns } = this.#parts
    const read = await Promise.all(recipients.map((one) => this.#read(one)))
    // Nothing is awaited from here on, so all writes share one transaction.
    const isAllowed =
      !gate.is('closed') &&
      !gate.is('transferring') &&
      turns.delivered(claim) !== undefined &&
      completed.every(({ message }) => messages.get(message.message_id)?.place === 'blocked') &&
      read.every(({ count, job, signals }) => this.#takes(job, count + signals.length))
    if (!isAllowed) return false
    for (const { count, id, job, parts, signals } of read) {
      const signalParts = signals.flatMap((one, at) => jobs.signals.partsOf(one, count + at))
      records.archive.writeParts(id, [...signalParts, ...parts])
      if (signals.length > 0) records.wake(records.peek(id) ?? job)
      records.signalled(id, count + signals.length)
    }
    const completions = completed.map(({ message: { message_id: id }, result }) => {
      const stored = messages.get(id) as StoredMessage
      pending.remove(stored)
      lifecycle.receive(stored, { subscriberId: claim.consumer }, lifecycle.newToken())
      return jobs.complete(id, claim.consumer, stored.attempt, result)
    })
    await Promise.all([...completions, journal?.written()])
    return true
  }

  /** Leaves out the signals that the recipient already has. */
  async #read({ id, parts, signals: given }: Recipient) {
    const { turns } = this.#parts
    const [count, job, known] = await Promise.all([
      turns.signalCount(id),
      turns.row(id),
      Promise.all(given.map((signal) => turns.parts(id, keyPart(signal)))),
    ])
    const signals = given.filter((_, at) => known[at]?.length === 0)
    return { count, id, job, parts, signals }
  }

  /** A suspended job changes only in its turn. Any other job is in memory while it is open. */
  #takes(read: JobRow | undefined, signalCount: number): boolean {
    const latest = read && this.#state.jobs.peek(read.id)
    const job = latest === undefined && read?.state === 'suspended' ? read : latest
    if (!job || hasEnded(job) || this.#parts.turns.isMoving(job)) return false
    return signalCount <= SIGNALS_MAX.sender
  }
}
