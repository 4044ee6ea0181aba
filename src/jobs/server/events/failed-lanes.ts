/**
 * Keeps the order of a lane whose workflow has refused an event for good. A dead letter frees its
 * order key, so a payment could otherwise pass the start of its order, and find no run.
 *
 * The refused job begins a *line*, which each later event of the lane joins. Only the first member
 * may take effect. While that is a dead letter, the others fail too, so one redrive repeats them in
 * order. A member that is neither open nor a dead letter has left the line.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import { commands } from '../../../core/telemetry/index.ts'
import { EVENTS_QUEUE, isOpenJob, JOB_PLACE_MAX, type JobState, tagsIn } from '../../wire/index.ts'
import { isInFlight, type StepClaim } from '../front/jobs/step-store.ts'
import type { Queue } from '../front/queue.ts'
import { shortDigest } from './event-jobs.ts'
import { LaneLines, type Line, type LineMember } from './lane-lines.ts'
import { MATCH_TAGS } from './match-tags.ts'

/** The delivery of an event that holds a lane. */
export interface LaneHolder extends Pick<LineMember, 'values'> {
  readonly claim: StepClaim
  readonly lane: string
}

/** A member is `returning` while a redrive or a retry has yet to put it into the queue. */
type MemberState = 'dead' | 'left' | 'open' | 'returning'

interface FirstMember extends LineMember {
  readonly state: MemberState
}

const RETURNING_SECONDS = 0.1
/** Reading a few empty places at the front of a line is faster than a write for each. */
const EMPTY_PLACES_MAX = 4
const REDRIVEN_AT_ONCE = 100

/** Promises reject with `StorageError`. */
export class FailedLanes {
  readonly #lines: LaneLines
  readonly #queue: Queue

  /** It serves the jobs of one fetch, or one sweep. */
  constructor(clock: Clock, keys: Promised<KeyValueStore>, queue: Queue) {
    this.#lines = new LaneLines(clock, keys)
    this.#queue = queue
  }

  /**
   * Ends the delivery if an earlier job of the lane has yet to take effect.
   * @returns The job's membership if it is the first of a line, or `free` if there is no line.
   */
  async admit(holder: LaneHolder): Promise<LineMember | 'ended' | 'free'> {
    const { claim, lane } = holder
    const { attempt, consumer, id, token } = claim
    const first = await this.firstOf(lane, claim)
    if (first === undefined) return 'free'
    if (first.id === id) return first
    await this.join(holder)
    if (first.state === 'dead') {
      const detail = `it must follow job ${first.id} of its key, which has failed; run ${commands.queueRedrive(EVENTS_QUEUE)}, or erase that job and retry this one`
      await this.#queue.durably.reject(id, consumer, { attempt, detail, token, requeue: false })
      return 'ended'
    }
    // A redrive has put the earlier job behind this one, which therefore goes to the back too. Each
    // event that arrives during a pause would have to join as well, so it normally makes none.
    const { steps } = this.#queue.jobs
    const { now } = await steps.history(id, JOB_PLACE_MAX, JOB_PLACE_MAX)
    await steps.suspend(
      claim,
      JOB_PLACE_MAX,
      first.state === 'open' ? now : now + RETURNING_SECONDS,
    )
    return 'ended'
  }

  /** @param claim The delivery that holds the lane. */
  async firstOf(lane: string, claim: StepClaim): Promise<FirstMember | undefined> {
    const line = await this.#lines.line(shortDigest(lane))
    if (line === undefined) return undefined
    const member = await this.#firstIn(line, claim)
    const first = member?.place ?? line.last + 1
    const isOutdated = member === undefined || first - line.first > EMPTY_PLACES_MAX
    if (isOutdated && (await isInFlight(this.#queue.jobs.steps, claim)))
      await this.#lines.setEnds({ ...line, first })
    return member
  }

  /** Call it before the job gives up its lane. */
  async join({ claim, lane, values }: LaneHolder): Promise<void> {
    if (await isInFlight(this.#queue.jobs.steps, claim))
      await this.#lines.add({ id: claim.id, lane: shortDigest(lane), values })
  }

  /**
   * Call it when the first member has taken effect, and still holds its lane. An operator's redrive
   * misses the events that fail while it runs, and those would keep a busy key failing.
   */
  async redriveBehind({ lane, place }: LineMember): Promise<void> {
    const line = await this.#lines.line(lane)
    if (line === undefined) return
    const ids: string[] = []
    for await (const member of this.#lines.members({ ...line, first: place + 1 })) {
      const state = await this.#stateOf(member)
      if (state === 'left') continue
      if (state !== 'dead' || ids.length === REDRIVEN_AT_ONCE) break
      ids.push(member.id)
    }
    if (ids.length > 0) await this.#queue.operations.redrive(ids)
  }

  /** Call it when the first member has completed, or can never succeed. */
  leave(member: LineMember): Promise<void> {
    return this.#lines.remove(member)
  }

  /** Forgets the jobs that were erased or discarded, even if their keys get no further event. */
  sweep(signal: AbortSignal): Promise<void> {
    return this.#lines.sweep(async (member) => {
      const state = await this.#stateOf(member)
      // A queue that has closed may seem empty.
      signal.throwIfAborted()
      return state === 'left'
    })
  }

  /** Returns the keys of the members that will start a run with this value. */
  async keysWith(value: string): Promise<Set<string>> {
    const { jobs, operations } = this.#queue.erasure
    const found = new Set<string>()
    for (const { id } of await this.#lines.membersWith(value)) {
      const [letter] = await operations.lettersOf([id])
      const tags = letter ? tagsIn(letter.message.options.headers) : (await jobs.stored(id))?.tags
      const key = tags?.[MATCH_TAGS.key]
      if (key !== undefined) found.add(key)
    }
    return found
  }

  async #firstIn(line: Line, { id }: StepClaim): Promise<FirstMember | undefined> {
    for await (const member of this.#lines.members(line)) {
      const state = member.id === id ? 'open' : await this.#stateOf(member)
      if (state !== 'left') return { ...member, state }
    }
    return undefined
  }

  /** The reads follow a job through a redrive and a new failure, so that none of them misses it. */
  async #stateOf({ id, lane }: LineMember): Promise<MemberState> {
    const { jobs, operations } = this.#queue.erasure
    // An event of another key may have taken the id.
    const isOwn = (key: unknown): boolean => shortDigest(key ?? null) === lane
    const isDead = async (): Promise<boolean> =>
      (await operations.lettersOf([id])).some(({ message }) => isOwn(message.options.order_key))
    if (await isDead()) return 'dead'
    if (operations.isRedriving?.(id)) return 'returning'
    const job = await jobs.stored(id)
    if (job !== undefined && isOwn(job.key) && isOpenJob(job.state as JobState))
      return job.state === 'blocked' ? 'returning' : 'open'
    return (await isDead()) ? 'dead' : 'left'
  }
}
