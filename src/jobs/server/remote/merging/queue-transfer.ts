/**
 * Moves a queue of this node to the node that has the cluster's queue.
 *
 * The target is stored before the first message is sent, and a message is removed only once the
 * other node has it. The queue remains until its consumers have settled their messages, so that it
 * can accept their acknowledgements and rejections.
 */

import type { FabricHost } from '../../../../cluster/contract/index.ts'
import type { Env, LogScope } from '../../../../core/base/index.ts'
import type { QueueEntry, RawJson } from '../../../../core/wire/index.ts'
import { EVENTS_QUEUE } from '../../../wire/index.ts'
import type { HeldQueue } from '../../diagnosis/division-doctor.ts'
import type { LaneLines, LineMember } from '../../events/lane-lines.ts'
import type { JobEntry } from '../../front/jobs/job-entries.ts'
import type { LeavingMessage, MessageTransfer } from '../../front/message-transfer.ts'
import type { Queue } from '../../front/queue.ts'
import type { FollowQueue } from '../../front/subscriptions.ts'
import type { LocalCatalog } from '../../registry/local-catalog.ts'
import type { QueueSources } from '../../registry/queue-definitions.ts'
import type { MergeClaims } from './claims.ts'
import type { AskNode } from './node-questions.ts'
import { AWAY_MS_MAX, claimOf } from './ownership.ts'
import { SentSources } from './sent-sources.ts'

/**
 * A request from the source node to the target node. Message payloads are sent alongside it,
 * unchanged.
 */
export type MoveRequest = {
  readonly queue: string
  /** The claim of the source queue. */
  readonly source: string
} & (
  | {
      readonly kind: 'begin'
      readonly node: string
      readonly sources: QueueSources
      readonly is_paused: boolean
      readonly requires_encryption?: true
      /**
       * Set if `sources` were added or changed after the first request, so that they replace those
       * of the target.
       */
      readonly is_update?: true
    }
  /** The keys by which repeats of messages that the source queue accepted are recognised. */
  | {
      readonly kind: 'keys'
      readonly keys: readonly string[]
      /** The events in the lines of failed lanes, in order. */
      readonly line_members?: readonly LineMember[]
    }
  | { readonly kind: 'messages'; readonly messages: readonly MovedMessage[] }
  | {
      readonly kind: 'jobs'
      readonly jobs: readonly JobEntry[]
      /** These entries are taken before `jobs`. */
      readonly staged?: readonly JobEntry[]
      /** If present, every outcome so far has been sent, and these jobs still run at the source. */
      readonly running?: readonly string[]
    }
  | { readonly kind: 'end' }
)

/** A transferred message, without its payload. */
export interface MovedMessage {
  readonly number: number
  readonly message: Omit<LeavingMessage['message'], 'payload'>
  readonly letter?: Omit<NonNullable<LeavingMessage['letter']>, 'message'>
  /** Set if a delivery has ended without an outcome. */
  readonly was_tried?: true
}

/**
 * The target's reply. `no_queue` means that its queue no longer exists. `not_here` means that its
 * messages are being moved elsewhere too. `busy` means that one of the jobs is still in use there,
 * so that the request must be repeated.
 */
export type MoveAnswer = (typeof MOVE_ANSWERS)[number]
const MOVE_ANSWERS = ['done', 'no_queue', 'not_here', 'busy'] as const

export interface QueueTransferDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly fabric: Pick<FabricHost, 'nodeId' | 'nodeProblem'>
  readonly queues: LocalCatalog
  readonly claims: MergeClaims
  readonly ask: AskNode
  /** Returns this node's lines of failed events, which move with the queue of events. */
  laneLines?(): LaneLines
  /** Announces a queue again after its metadata has changed. */
  announce(queue: Queue): void
  /** Subscribes to a queue that has moved, on behalf of an application on this node. */
  follow(queue: string): FollowQueue
  /** The size limit of one batch of messages. */
  readonly bytesMax: number
}

const MESSAGES_AT_ONCE = 200
const KEYS_AT_ONCE = 2_000
/** The target stores the members of lines one by one, so a request has only a few. */
const LINE_BYTES_MAX = 16 * 1024
const RETRY_MS = 1_000
/** The interval for checking whether consumers have settled their messages. */
const POLL_MS = 100
/** How often the other node hears that jobs still run here. It waits for `SILENCE_MS` at most. */
const RUNNING_REPORT_MS = 2_000

export class QueueTransfer {
  /** The node that gets the messages. It changes if that node returns at another address. */
  target: string
  /** Resolves when the transfer is complete, or has been abandoned so that the queue stays here. */
  readonly done: Promise<void>
  readonly #deps: QueueTransferDeps
  readonly #log: LogScope
  readonly #stopping: AbortSignal
  readonly #queue: Queue
  readonly #moves: MessageTransfer
  readonly #source: string
  readonly #isLasting: boolean
  /** The routes and schedules that have been taken from the queue, latest first. */
  readonly #taken: QueueSources[] = []
  /** The routes and schedules that the target has. It is undefined until the target has agreed. */
  #sent: SentSources | undefined
  /** Whether messages have been sent whose arrival is not confirmed. */
  #isUndecided: boolean
  /** If true, the transfer does not wait for an unreachable target. */
  #isForced = false
  /** If so, the dead letters go first, so that no event passes them in an interrupted merge. */
  #hasFailedLanes = false
  /** Since when the target has not been answering, in monotonic milliseconds. */
  #silentSinceMs: number | undefined
  /** The claim of the queue that gets the messages, once this run has seen it. */
  #targetClaim: string | undefined
  /** The jobs that the other node believes to run here, and when it was told, in monotonic ms. */
  #reported: { readonly ids: readonly string[]; readonly atMs: number } = { ids: [], atMs: 0 }

  /**
   * @param isLasting Whether the target queue is durable. If so, this queue delivers nothing for a
   *   while when the target is unreachable. Otherwise a message that was consumed there and
   *   repeated here by its sender would be delivered twice.
   * @param isResumed Whether an earlier run of this node started the transfer.
   */
  constructor(
    deps: QueueTransferDeps,
    queue: Queue,
    target: string,
    isLasting: boolean,
    isResumed: boolean,
    stopping: AbortSignal,
  ) {
    this.#deps = deps
    this.#log = deps.env.log.scope('queue.manager')
    this.#queue = queue
    this.#moves = queue.moves as MessageTransfer
    this.#source = deps.claims.idOf(queue.name) as string
    this.#isUndecided = isResumed
    this.#stopping = stopping
    this.#isLasting = isLasting
    this.target = target
    this.#moves.begin()
    this.done = this.#run().catch((error: unknown) => this.#failed(error))
  }

  /**
   * Describes the messages that are on hold because the target does not answer. It is undefined
   * while the target answers.
   */
  get held(): HeldQueue | undefined {
    if (this.#silentSinceMs === undefined) return undefined
    return {
      name: this.#queue.name,
      owner: this.target,
      waiting: this.#queue.statistics().current_queue_size,
      seconds: (this.#deps.env.clock.monotonic() - this.#silentSinceMs) / 1000,
    }
  }

  /**
   * Recognises the other queue by its claim when its node has returned at another address. Its
   * storage knows which messages it has taken, so the transfer can go on there.
   */
  followTarget(entries: readonly QueueEntry[]): void {
    const { announce, claims } = this.#deps
    const same = entries.find(({ node_id }) => node_id === this.target)
    if (same !== undefined) this.#targetClaim = claimOf(same)
    if (same !== undefined || this.#targetClaim === undefined) return
    const moved = entries.find((entry) => claimOf(entry) === this.#targetClaim)
    if (moved === undefined || this.#isDeleted) return
    this.target = moved.node_id
    // If this cannot be stored, a restarted node waits for the old address and then decides again.
    claims.setTarget(this.#queue.name, this.target).catch(() => {})
    announce(this.#queue)
  }

  /** Makes the queue deliver again even though the target is unreachable. */
  force(): void {
    this.#isForced = true
  }

  async #run(): Promise<void> {
    const { announce, claims, fabric, queues } = this.#deps
    const { name } = this.#queue
    await claims.setTarget(name, this.target)
    announce(this.#queue)
    this.#log.info(`queue leaves name=${name} to=${this.target}`)
    let sources = queues.sourcesOf(name)
    const begun = await this.#answerTo(() => {
      sources = queues.sourcesOf(name)
      return {
        ...this.#about('begin'),
        node: fabric.nodeId,
        sources,
        is_paused: this.#moves.isPaused,
        ...(this.#queue.config.require_encryption && { requires_encryption: true }),
      }
    })
    if (begun === 'done') {
      // Drop the routes and schedules only now. Any earlier, publications would reach neither queue
      // for a moment.
      this.#sent = new SentSources(sources)
      await this.#giveUpSources({ hidesQueue: false })
      await this.#sendOutcomes()
      await this.#sendKeys()
      await this.#sendLines()
    }
    const isPossible = begun === 'done' || (this.#isUndecided && !this.#isForced)
    const isMoved = isPossible && (await this.#sendContents())
    if (this.#stopping.aborted) return
    if (this.#isDeleted) {
      await this.#deps.ask(this.target, this.#about('end'))
      return
    }
    if (!isMoved || begun !== 'done') return this.#stay()
    this.#moves.followWith(this.#deps.follow(name))
    queues.end(this.#queue)
    await claims.drop(name)
    await this.#deps.ask(this.target, this.#about('end'))
    // Lines without their events hold up nothing, and expire by themselves.
    await this.#lines?.clear().catch(() => {})
  }

  /** Sends the repeat keys, because repeated sends go to the target from now on. */
  async #sendKeys(): Promise<void> {
    const keys = this.#moves.senderKeys()
    for (let at = 0; at < keys.length; at += KEYS_AT_ONCE)
      await this.#answerTo(() => ({
        ...this.#about('keys'),
        keys: keys.slice(at, at + KEYS_AT_ONCE),
      }))
  }

  get #lines(): LaneLines | undefined {
    return this.#queue.name === EVENTS_QUEUE ? this.#deps.laneLines?.() : undefined
  }

  /** Returns false if the target does not accept the lines. It skips the members that it has. */
  async #sendLines(): Promise<boolean> {
    const members = this.#lines?.all()
    if (members === undefined) return true
    for await (const batch of batchesOf(members, Math.min(LINE_BYTES_MAX, this.#deps.bytesMax))) {
      this.#hasFailedLanes = true
      const request = { ...this.#about('keys'), keys: [], line_members: batch }
      if ((await this.#answerTo(() => request)) !== 'done') return false
    }
    return true
  }

  /**
   * Returns false if the target does not accept the contents. The queue is hidden before its last
   * jobs leave, but a sender that has already found it may still add a message meanwhile.
   */
  async #sendContents(): Promise<boolean> {
    do {
      if (!(await this.#sendMessages())) return false
      if (!(await this.#giveUpSources({ hidesQueue: true }))) return false
      if (!(await this.#sendJobs(this.#moves.remainingJobs(this.#deps.bytesMax)))) return false
      // An event that was in flight may have joined a line since the lines were first sent.
      if (!(await this.#sendLines())) return false
    } while (!this.#moves.isEmpty)
    return true
  }

  /**
   * Takes the routes and schedules from the queue, which needs them back if it stays after all. The
   * queue accepts new ones until it is hidden, so those go to the target first.
   * @returns False if the target does not accept them. They then stay with the queue.
   */
  async #giveUpSources({ hidesQueue }: { readonly hidesQueue: boolean }): Promise<boolean> {
    const { fabric, queues } = this.#deps
    const { name } = this.#queue
    for (;;) {
      const sources = this.#sent?.missing(queues.sourcesOf(name))
      if (sources === undefined) break
      const begin = { ...this.#about('begin'), node: fabric.nodeId, sources, is_paused: false }
      if ((await this.#answerTo(() => ({ ...begin, is_update: true }))) !== 'done') return false
      this.#sent?.add(sources)
    }
    // If the queue has been deleted, its name may belong to a new one.
    if (this.#isDeleted) return false
    const taken = queues.takeSources(name)
    if (taken.routes.length + taken.schedules.length > 0) this.#taken.unshift(taken)
    if (hidesQueue) queues.release(name)
    return true
  }

  /** Sends all messages. Returns false if the target does not accept them. */
  async #sendMessages(): Promise<boolean> {
    const { bytesMax } = this.#deps
    while (!this.#stopping.aborted && !this.#isDeleted) {
      await this.#followRunningJobs()
      const batch = await this.#moves.next(MESSAGES_AT_ONCE, bytesMax, {
        lettersFirst: this.#hasFailedLanes,
      })
      if (batch.length === 0) {
        if (this.#moves.isEmpty) return true
        if (this.#deps.fabric.nodeProblem(this.target) === undefined)
          this.#silentSinceMs = undefined
        else if (await this.#givesUp()) return false
        await this.#pause(POLL_MS)
        continue
      }
      if (!(await this.#sendBatch(batch))) return false
    }
    return false
  }

  /** Returns false if the target does not accept the messages. */
  async #sendBatch(batch: readonly LeavingMessage[]): Promise<boolean> {
    const { bytesMax } = this.#deps
    // Hide the queue before the last batch, so that local senders use the target queue. Otherwise
    // this one might never become empty.
    const isLast = this.#moves.isEmptyBut(batch.filter(({ stored }) => stored).length)
    if (isLast && !(await this.#giveUpSources({ hidesQueue: true }))) return false
    if (!(await this.#sendJobs(this.#moves.queuedJobs(bytesMax, batch)))) return false
    const request = { ...this.#about('messages'), messages: batch.map(withoutPayload) }
    const payloads = batch.map(({ message }) => message.payload)
    if ((await this.#answerTo(() => request, payloads)) !== 'done') return false
    // If the removal cannot be written now, it is retried later.
    await this.#moves.moved(batch).catch(() => {})
    return true
  }

  /** Sends the outcomes of these jobs, or else of all, and then tells which jobs still run here. */
  async #sendOutcomes(ids?: readonly string[]): Promise<void> {
    const running = this.#moves.runningJobs()
    if (!(await this.#sendJobs(this.#moves.endedJobs(this.#deps.bytesMax, ids)))) return
    await this.#answerTo(() => ({ ...this.#about('jobs'), jobs: [], running }))
    this.#reported = { ids: running, atMs: this.#deps.env.clock.monotonic() }
  }

  /** The other queue may have a copy of a job that runs here, and waits for its outcome. */
  async #followRunningJobs(): Promise<void> {
    const { atMs, ids } = this.#reported
    if (ids.length === 0 || this.#deps.fabric.nodeProblem(this.target) !== undefined) return
    const isDue = this.#deps.env.clock.monotonic() - atMs >= RUNNING_REPORT_MS
    if (isDue || this.#moves.runningJobs().length < ids.length) await this.#sendOutcomes(ids)
  }

  async #sendJobs(entries: AsyncIterable<JobEntry>): Promise<boolean> {
    for await (const batch of batchesOf(entries, this.#deps.bytesMax)) {
      const staged = batch.filter(([, { isStaged }]) => isStaged)
      const jobs = batch.filter(([, { isStaged }]) => !isStaged)
      const answer = await this.#answerTo(() => ({ ...this.#about('jobs'), jobs, staged }))
      if (answer !== 'done') return false
    }
    return true
  }

  /**
   * Repeats a request until the target replies.
   * @param requestNow Builds the request for each attempt.
   * @returns Undefined if the transfer gives up on an unreachable target, if the queue was deleted,
   *   or if this node is stopping.
   */
  async #answerTo(
    requestNow: () => MoveRequest,
    payloads?: readonly RawJson[],
  ): Promise<MoveAnswer | undefined> {
    const { ask, fabric } = this.#deps
    while (!this.#stopping.aborted && !this.#isDeleted) {
      const mustWait = !this.#isForced && (this.#isUndecided || this.#isLasting)
      if (!mustWait && fabric.nodeProblem(this.target) !== undefined) return undefined
      const request = requestNow()
      if (request.kind === 'messages') this.#isUndecided = true
      const answer = await ask(this.target, request, payloads)
      if (isMoveAnswer(answer)) {
        this.#silentSinceMs = undefined
        if (request.kind === 'messages') this.#isUndecided = false
        if (answer !== 'busy') return answer
      } else if (await this.#givesUp()) return undefined
      await this.#pause(RETRY_MS)
    }
    return undefined
  }

  /** Whether the queue should continue without the target, which does not answer. */
  async #givesUp(): Promise<boolean> {
    const { claims, env } = this.#deps
    const nowMs = env.clock.monotonic()
    this.#silentSinceMs ??= nowMs
    if (!this.#isForced && nowMs - this.#silentSinceMs >= AWAY_MS_MAX) {
      const { name } = this.#queue
      this.#log.warn(
        this.#isImport
          ? `queue ${name} could not be merged, because ${this.target} is unreachable`
          : `queue ${name} delivers although ${this.target} has an older queue of this name and is unreachable; the two are merged when that node returns`,
      )
      if (!this.#isImport) await claims.ignoreAbsent(name)
      this.#isForced = true
    }
    return this.#isForced
  }

  /** Whether the queue was deleted during the transfer. */
  get #isDeleted(): boolean {
    return !this.#deps.queues.has(this.#queue)
  }

  /** Whether the queue was set aside, and goes aside again if the transfer is abandoned. */
  get #isImport(): boolean {
    return this.#deps.claims.ownerOf(this.#queue.name) !== undefined
  }

  /** Abandons the transfer. The queue delivers to its consumers again, unless it was set aside. */
  async #stay(): Promise<void> {
    const { announce, claims, queues } = this.#deps
    const { name } = this.#queue
    await claims.setTarget(name, undefined)
    queues.takeBack(this.#queue)
    for (const sources of this.#taken) queues.addSources(name, sources)
    if (this.#isImport) return
    this.#moves.cancel()
    announce(this.#queue)
    this.#log.info(`queue stays name=${name}`)
  }

  async #failed(error: unknown): Promise<void> {
    if (this.#stopping.aborted) return
    const retry = this.#isImport ? '' : '; the merge will be retried'
    const text = `queue ${this.#queue.name} could not be merged into the queue of ${this.target}`
    this.#log.error(text + retry, error)
    await this.#stay().catch(() => {})
  }

  #about<const K extends MoveRequest['kind']>(kind: K) {
    return { kind, queue: this.#queue.name, source: this.#source }
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        cancel()
        this.#stopping.removeEventListener('abort', end)
        resolve()
      }
      const cancel = this.#deps.env.timers.after(ms, end)
      this.#stopping.addEventListener('abort', end)
    })
  }
}

/**
 * Any other value did not come from the target. It means that an intermediate node could not
 * forward the request or the reply.
 */
function isMoveAnswer(answer: unknown): answer is MoveAnswer {
  return (MOVE_ANSWERS as readonly unknown[]).includes(answer)
}

async function* batchesOf<T>(jobs: AsyncIterable<T>, bytesMax: number): AsyncGenerator<T[]> {
  let batch: T[] = []
  let bytes = 0
  for await (const job of jobs) {
    const size = Buffer.byteLength(JSON.stringify(job))
    if (bytes + size > bytesMax && batch.length > 0) {
      yield batch
      batch = []
      bytes = 0
    }
    batch.push(job)
    bytes += size
  }
  if (batch.length > 0) yield batch
}

function withoutPayload({
  letter,
  message: { payload: _, ...message },
  number,
  stored,
}: LeavingMessage): MovedMessage {
  if (stored !== undefined && stored.attempt > 0) return { number, message, was_tried: true }
  if (letter === undefined) return { number, message }
  const { message: __, ...rest } = letter
  return { number, message, letter: rest }
}
