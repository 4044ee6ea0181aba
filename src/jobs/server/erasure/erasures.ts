/** Runs the erasures of a process, records them, and continues those that were left unfinished. */
import { type Cancel, describeThrown, type Env } from '../../../core/base/index.ts'
import { type AuditRecord, errorLine } from '../../../core/wire/index.ts'
import { type Erased, ErasureIncompleteError } from '../../wire/index.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { ClusterQueues } from './cluster-queues.ts'
import { ErasureAttempt } from './erasure-attempt.ts'
import type { ErasureHost } from './erasure-host.ts'
import {
  ErasureOrder,
  type ErasureRequest,
  erasedText,
  ORDERS,
  type StoredOrder,
  targetText,
  unmatchedAdvice,
} from './erasure-order.ts'
import { ErasureSteps } from './erasure-steps.ts'
import { ForeignWork } from './foreign-work.ts'

/** A running order is saved this often. After three times as long, any process may continue it. */
const RENEWAL_MS = 5_000
const SWEEP_MS = 30_000
/** By then, a new replica may continue the orders that were too recent or failed at its start. */
const SECOND_SWEEP_MS = 3 * RENEWAL_MS + 1_000
/** An audit record may be this much older than it should be, if the clock was set back. */
const CLOCK_SLACK_SECONDS = 60
const ORDERS_AT_ONCE = 1_000
const PROBLEMS_NAMED = 3
const TAG_NAMES_KEPT = 1_000

export interface ErasuresDeps {
  readonly env: Env
  readonly access: QueueAccess
  readonly queues: QueueRegistry
  readonly jobs: NodeJobs
  readonly host: ErasureHost
}

export class Erasures {
  readonly steps: ErasureSteps
  readonly host: ErasureHost
  readonly foreign: ForeignWork
  readonly #deps: ErasuresDeps
  readonly #running = new Map<ErasureOrder, AbortController>()
  readonly #resumed = new Set<string>()
  /** The sets of tag names that have matched some work, or have caused a warning. */
  readonly #tagNames = new Set<string>()
  #stage: 'new' | 'started' | 'closed' = 'new'
  #cancelSweep: Cancel | undefined
  #stopFollowing: Cancel | undefined

  constructor(deps: ErasuresDeps) {
    this.#deps = deps
    this.host = deps.host
    this.foreign = new ForeignWork(deps.env, () => deps.host.keys())
    this.steps = new ErasureSteps(deps.env, deps.access, deps.queues, deps.jobs.outputs, deps.host)
  }

  /** Begins to continue unfinished erasures. A client leaves that to nodes and workers. */
  start(): void {
    this.#stage = 'started'
    this.#stopFollowing = this.host.followRequests?.()
    // A node with a storage of its own must first learn of the other nodes' queues.
    const { isShared } = this.host
    void this.sweep({ resumes: isShared }, isShared ? SECOND_SWEEP_MS : SWEEP_MS)
  }

  get isResuming(): boolean {
    return this.#resumed.size > 0
  }

  close(): void {
    this.#stage = 'closed'
    this.#stopFollowing?.()
    this.#cancelSweep?.()
    for (const controller of this.#running.values())
      controller.abort(new Error('the process is stopping'))
  }

  /**
   * Rejects with `ErasureIncompleteError`, or with `StorageError` if the order cannot be stored.
   * @param options.isRecorded Set if the caller writes the outcome to the audit log, under this id.
   */
  async erase(id: string, request: ErasureRequest, { isRecorded = false } = {}): Promise<Erased> {
    const { clock, random } = this.#deps.env
    const order = new ErasureOrder(clock, this.host, id, { request, recordId: id })
    if (!request.isDryRun) await this.#absorbEarlier(order)
    const problem = await this.#attempt(order)
    if (request.isDryRun && problem !== undefined)
      throw new ErasureIncompleteError(
        `${targetText(request.target)} cannot be counted: ${problem}`,
      )
    if (request.isDryRun) return order.erased
    if (problem === undefined) {
      this.#warnIfUnmatched(order)
      this.#sweepLater()
      await (isRecorded ? order.enter({ is: 'erased', recordId: id }) : this.#conclude(order, id))
      return order.erased
    }
    const text = `${targetText(request.target)} is not completely erased: ${problem}. Erased so far: ${erasedText(order.erased)}. The erasure continues in the background; repeat it to check that it is complete`
    this.#sweepLater()
    // The records of this failure and of the later success need different ids.
    const recording = isRecorded
      ? order.recordUnder(random.ulid())
      : this.#record(order, { id: random.ulid(), outcome: 'refused', text })
    await recording.catch(() => {})
    throw new ErasureIncompleteError(text)
  }

  /** A customer without work is normal, so only the first use of some tag names can warn. */
  #warnIfUnmatched({ erased, request: { target } }: ErasureOrder): void {
    if (!('tags' in target)) return
    const names = JSON.stringify(Object.keys(target.tags).sort())
    if (this.#tagNames.has(names)) return
    if (this.#tagNames.size >= TAG_NAMES_KEPT) this.#tagNames.clear()
    this.#tagNames.add(names)
    const advice = unmatchedAdvice(target, erased)
    if (advice !== '')
      this.#deps.env.log.scope('queue').warn(`an erasure by tags has found nothing${advice}`)
  }

  /** Otherwise each repetition of a failing call would leave one more order to be continued. */
  async #absorbEarlier(order: ErasureOrder): Promise<void> {
    for (let after: string | undefined = ''; after !== undefined;) {
      const page = await this.host.keys().page(ORDERS, after, ORDERS_AT_ONCE, 0)
      for (const { key, value } of page) {
        const stored = JSON.parse(value) as StoredOrder
        if (key === order.id || !order.hasTarget(stored.request.target)) continue
        if (stored.stage.is === 'running') order.noteRepeated(key)
        else if (stored.stage.is !== 'erased') await order.absorb(key, stored)
      }
      after = page[ORDERS_AT_ONCE - 1]?.key
    }
  }

  /** Resolves with the reason why data may be left, if there is one. */
  async #attempt(order: ErasureOrder): Promise<string | undefined> {
    const { access, env } = this.#deps
    await order.save()
    if (this.#stage === 'closed') return 'the process is stopping'
    const controller = new AbortController()
    const { signal } = controller
    const queues = new ClusterQueues(env, access, this.steps, signal)
    let stopRenewal: Cancel
    const renew = () => {
      order.save().catch(() => {})
      stopRenewal = env.timers.after(RENEWAL_MS, renew)
    }
    stopRenewal = env.timers.after(RENEWAL_MS, renew)
    this.#running.set(order, controller)
    let problem: string
    try {
      await new ErasureAttempt(
        { ...this.#deps, foreign: this.foreign, queues, signal },
        order,
      ).run()
      if (queues.problems.size === 0) {
        await order.overtakeRepeated()
        return undefined
      }
      problem = problemsText(queues.problems)
    } catch (error) {
      problem = describeThrown(error).message
    } finally {
      stopRenewal()
      this.#running.delete(order)
    }
    // If this write fails, the order is continued as after a crash.
    await order.enter({ is: this.host.isNode ? 'waiting' : 'leftToNode' }).catch(() => {})
    return problem
  }

  /** Records a complete erasure. If the record is not stored, a later sweep writes it again. */
  async #conclude(
    order: ErasureOrder,
    id = order.recordId ?? this.#deps.env.random.ulid(),
  ): Promise<void> {
    const since = this.#deps.env.clock.wall() - CLOCK_SLACK_SECONDS
    await order.enter({ is: 'erased', recordId: id })
    // Another replica may have completed the order while this one was frozen.
    if (this.host.isShared && (await this.host.isAudited(id, 0))) return order.remove()
    await this.#record(order, { id, outcome: 'done', text: doneText(order) })
    if (await this.host.isAudited(id, since)) await order.remove()
  }

  #record(
    { request: { actor, address } }: ErasureOrder,
    record: Pick<AuditRecord, 'id' | 'outcome' | 'text'>,
  ) {
    return this.host.audit({ actor, address, ...record })
  }

  #sweepLater(delayMs = SWEEP_MS): void {
    if (this.#stage !== 'started') return
    this.#cancelSweep ??= this.#deps.env.timers.after(delayMs, () => {
      this.#cancelSweep = undefined
      void this.sweep({ resumes: true })
    })
  }

  /** It never rejects. Two processes may continue the same order, which does no harm. */
  async sweep({ resumes }: { readonly resumes: boolean }, nextInMs = SWEEP_MS): Promise<void> {
    try {
      const keys = this.host.keys()
      const next = async (after: string) => (await keys.page(ORDERS, after, 1, 0))[0]
      let found = await next('')
      if (found === undefined && !this.host.isShared) return
      for (; resumes && found !== undefined; found = await next(found.key))
        await this.#resume(found.key, JSON.parse(found.value))
    } catch (error) {
      // An outage of the storage is reported elsewhere.
      this.#deps.env.log.scope('queue').debug(`erasures not continued ${errorLine(error)}`)
    }
    this.#sweepLater(nextInMs)
  }

  async #resume(id: string, stored: StoredOrder): Promise<void> {
    const { clock } = this.#deps.env
    const isHandedOver = this.host.isNode && stored.stage.is === 'leftToNode'
    if (!isHandedOver && Math.abs(clock.wall() * 1000 - stored.savedMs) < 3 * RENEWAL_MS) return
    if (this.#resumed.has(id) || this.#running.keys().some((order) => order.id === id)) return
    this.#resumed.add(id)
    await this.#finish(new ErasureOrder(clock, this.host, id, stored), stored).finally(() =>
      this.#resumed.delete(id),
    )
  }

  async #finish(order: ErasureOrder, { savedMs, stage }: StoredOrder): Promise<void> {
    if (stage.is === 'erased') {
      const isAudited = await this.host.isAudited(
        stage.recordId,
        savedMs / 1000 - CLOCK_SLACK_SECONDS,
      )
      return isAudited ? order.remove() : this.#conclude(order)
    }
    const { log } = this.#deps.env
    const problem = await this.#attempt(order)
    if (problem !== undefined)
      return log
        .scope('queue')
        .warn(
          `the erasure of ${targetText(order.request.target)} is not complete, and will be tried again: ${problem}`,
        )
    await this.#conclude(order)
  }
}

function doneText({ erased, request }: ErasureOrder): string {
  return `${targetText(request.target)} was erased: ${erasedText(erased)}`
}

function problemsText(problems: ReadonlyMap<string, string>): string {
  const texts = [...problems].map(([queue, why]) =>
    why.includes(`queue ${queue} `) ? why : `queue ${queue}: ${why}`,
  )
  const others = texts.splice(PROBLEMS_NAMED).length
  return texts.join('; ') + (others > 0 ? `; and ${others} more` : '')
}
