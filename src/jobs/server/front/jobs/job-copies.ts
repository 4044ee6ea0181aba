/**
 * Decides which copy of a job stays when two queues of one name are merged. The queue that stays
 * applies these rules to each job that arrives. Until the merge has ended, job-search.ts applies
 * them too, so that callers see and change the copy that will stay.
 */
import { hasEnded, JOB_PARTS, type JobPart } from '../../../storage/index.ts'

/** The state of a job whose parts have come ahead of it. Callers see such a job as waiting. */
export const ARRIVING = 'arriving'

/** It follows the claim in the name of a part. See {@link SentCopies.twinParts}. */
const TWIN = '/twin'

/** What the rules need to know about one copy. */
export interface JobCopy {
  /** The state of its row. */
  readonly state: string
  readonly sinceMs: number
  /**
   * The number of signals of a job that {@link waitsWithoutMessage}. A signal can change such a
   * job without changing its row.
   */
  readonly signalCount?: number | undefined
}

/** A copy as its queue describes it to other nodes. */
export interface DescribedCopy extends JobCopy {
  /** The job's parts with the prefix {@link JOB_PARTS.merged}. */
  readonly sent: readonly JobPart[]
}

export function waitsWithoutMessage({ state }: Pick<JobCopy, 'state'>): boolean {
  return state === 'blocked' || state === 'suspended'
}

/** A job with such an outcome never runs again, unless a caller retries it. */
function isFinal({ state }: JobCopy): boolean {
  return state === 'cancelled' || state === 'completed'
}

/**
 * Returns whether the job of another queue replaces the copy in this one. A cancellation or a
 * result wins, because its caller may have acted on it. If both copies are open, this queue keeps
 * its own. Otherwise the later change wins.
 */
export function replaces(other: JobCopy, own: JobCopy | undefined): boolean {
  if (own === undefined || own.state === ARRIVING) return true
  if (isFinal(own) || isFinal(other)) return !isFinal(own)
  return (hasEnded(own) || hasEnded(other)) && other.sinceMs > own.sinceMs
}

/**
 * The copies of one job that other queues have sent to this one. Such a queue keeps each job that
 * has no message until its merge has ended, because other jobs there may wait for it. It may
 * therefore send the job again after it was changed here, or change the job itself after it has
 * given the merge up. The copy that has changed since then wins.
 */
export class SentCopies {
  readonly #parts: readonly JobPart[]

  /** @param parts The job's parts with the prefix {@link JOB_PARTS.merged}. */
  constructor(parts: readonly JobPart[]) {
    this.#parts = parts
  }

  /** @param source The claim of the queue that sends the copy. */
  static partFor(source: string, job: JobCopy): JobPart {
    return { name: JOB_PARTS.merged + source, value: textOf(job) }
  }

  /**
   * A cancellation during a merge ends both copies, each at its own time. This returns a part that
   * notes the own copy as the twin of the arriving one, so that a retry there replaces it too.
   */
  twinParts(source: string, other: JobCopy, own: JobCopy | undefined): JobPart[] {
    const isTwin = own?.state === 'cancelled' && other.state === own.state && !this.has(other)
    return isTwin ? [SentCopies.partFor(source + TWIN, own)] : []
  }

  get hasOutcome(): boolean {
    return this.#parts.some((part) => hasEnded({ state: stateIn(part) }))
  }

  /** Returns the state of the copy that the queue with this claim has sent last. */
  stateFrom(source: string): string | undefined {
    const part = this.#partFrom(source)
    return part && stateIn(part)
  }

  /** Returns whether this copy has arrived before, from any queue. */
  has(job: JobCopy): boolean {
    const value = textOf(job)
    return this.#parts.some((part) => part.value === value)
  }

  /** Like {@link replaces}, for a copy that comes from the queue with this claim. */
  replaces(source: string, other: JobCopy, own: JobCopy | undefined): boolean {
    if (own === undefined || own.state === ARRIVING) return true
    if (this.has(other)) return false
    const last = this.#partFrom(source)
    const isFromSource = [last, this.#partFrom(source + TWIN)].some(
      (part) => part?.value === textOf(own),
    )
    // A queue that was restored from a backup may send a copy from before that one. Both times
    // come from its clock, so they can be compared.
    const isLater = last !== undefined && other.sinceMs >= sinceMsIn(last)
    return (isFromSource && isLater) || replaces(other, own)
  }

  #partFrom(source: string): JobPart | undefined {
    return this.#parts.find(({ name }) => name === JOB_PARTS.merged + source)
  }
}

function textOf(job: JobCopy): string {
  const { signalCount, sinceMs, state } = job
  return JSON.stringify(waitsWithoutMessage(job) ? [state, sinceMs, signalCount] : [state, sinceMs])
}

function sinceMsIn({ value }: JobPart): number {
  return (JSON.parse(value) as [state: string, sinceMs: number])[1]
}

function stateIn({ value }: JobPart): string {
  return (JSON.parse(value) as [state: string])[0]
}
