/** The outputs of the jobs that are being read or written on this node. */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type {
  OutputBatch,
  OutputChange,
  OutputNews,
  OutputPage,
  OutputPosition,
  OutputRequest,
} from '../../wire/index.ts'
import type { StepClaim } from '../front/jobs/step-store.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { OutputFeed } from './output-feed.ts'

/** A node repeats its wishes this often, and the others forget them after three times as long. */
export const WISH_INTERVAL_MS = 5_000
const TICK_MS = 1_000

export class NodeOutputs {
  readonly #env: Env
  readonly #access: QueueAccess
  /** The queue's limit on watchers bounds those that have readers. */
  readonly #feeds = new Map<string, OutputFeed>()
  #cancelTicks: Cancel | undefined
  #wishedMs = 0
  #isClosed = false

  constructor(env: Env, access: QueueAccess) {
    this.#env = env
    this.#access = access
  }

  /** Returns whether the job is known to be running in this queue, so that it needs no search. */
  isRunning(queue: Queue, id: string): boolean {
    return this.#feeds.get(keyOf(queue, id))?.isRunning === true
  }

  read(
    queue: Queue,
    id: string,
    request: OutputRequest,
    signal?: AbortSignal,
  ): Promise<OutputPage> {
    const feed = this.#feedOf(queue, id)
    const isFirst = !feed.hasReaders && request.waitMs > 0
    if (isFirst && queue.shared !== undefined) this.#access.outputLinks?.ask([keyOf(queue, id)])
    return feed.read(request, signal)
  }

  /** Gives chunks to their live readers, on this node and on the others. */
  publish(queue: Queue, batches: readonly OutputBatch[]): void {
    const keyed = batches.map(([id, after, lines]) => [keyOf(queue, id), after, lines] as const)
    this.#hear(keyed)
    if (queue.shared !== undefined) this.#access.outputLinks?.pass(keyed)
  }

  async store(queue: Queue, claim: StepClaim, after: number, lines: string): Promise<boolean> {
    const end = await this.#feedOf(queue, claim.id).stored.write(claim, after, lines)
    if (end !== undefined) this.publish(queue, [[claim.id, end, '']])
    return end !== undefined
  }

  async change(queue: Queue, claim: StepClaim, change: OutputChange): Promise<OutputPosition> {
    const feed = this.#feedOf(queue, claim.id)
    const position = await feed.inTurn((stored) => stored.change(claim, change))
    if (position.is_held) this.publish(queue, [[claim.id, position.offset, '']])
    return position
  }

  settleBeforeRestart(queue: Queue, claim: StepClaim): Promise<void> {
    return this.#feedOf(queue, claim.id).inTurn((stored) => stored.settleBeforeRestart(claim))
  }

  receive(from: string, { batches, wanted }: OutputNews): void {
    const links = this.#access.outputLinks
    if (this.#isClosed || links?.isSibling(from) !== true) return
    for (const key of wanted) links.noteWish(from, key)
    this.#hear(batches)
    this.#startTicks()
  }

  /** Ends the waits for a queue that has been deleted or has moved. Its readers ask again. */
  forget(queue: Queue): void {
    this.#closeFeeds((feed) => feed.queue === queue)
  }

  /** Drops the chunks of erased jobs from memory. Their readers ask again. */
  forgetJobs(queue: Queue, ids: readonly string[]): void {
    this.#closeFeeds((feed) => feed.queue === queue && ids.includes(feed.id))
  }

  close(): void {
    this.#isClosed = true
    this.#closeFeeds(() => true)
    this.#cancelTicks?.()
  }

  #feedOf(queue: Queue, id: string): OutputFeed {
    const key = keyOf(queue, id)
    const known = this.#feeds.get(key)
    if (known?.queue === queue) return known
    known?.close()
    const feed = new OutputFeed(this.#env.clock, this.#access, queue, id)
    this.#feeds.set(key, feed)
    if (this.#isClosed) feed.close()
    else this.#startTicks()
    return feed
  }

  #hear(batches: readonly OutputBatch[]): void {
    for (const [key, after, lines] of batches) this.#feeds.get(key)?.hear(after, lines)
  }

  #closeFeeds(isOver: (feed: OutputFeed) => boolean): void {
    for (const [key, feed] of this.#feeds) if (isOver(feed) && this.#feeds.delete(key)) feed.close()
  }

  #startTicks(): void {
    this.#cancelTicks ??= this.#env.timers.every(TICK_MS, () => this.#tick())
  }

  #tick(): void {
    const links = this.#access.outputLinks
    const nowMs = this.#env.clock.monotonic()
    this.#closeFeeds((feed) => feed.isIdle)
    for (const feed of this.#feeds.values()) feed.tick()
    if (nowMs - this.#wishedMs >= WISH_INTERVAL_MS) {
      const wanted = [...this.#feeds].filter(([, feed]) => feed.hasReaders && feed.queue.shared)
      this.#wishedMs = nowMs
      links?.ask(wanted.map(([key]) => key))
      links?.expire()
    }
    if (this.#feeds.size > 0 || links?.isEmpty === false) return
    this.#cancelTicks?.()
    this.#cancelTicks = undefined
  }
}

/** No id of a job has a space. */
function keyOf({ name, shared }: Queue, id: string): string {
  return `${shared?.id ?? name} ${id}`
}
