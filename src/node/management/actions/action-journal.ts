/**
 * A journal of the orders of the last day. An order that is repeated with the same idempotency key
 * gets the first result, and an order that was running when the node was killed is recovered. The
 * journal is persisted if the node has storage.
 */
import { createHash } from 'node:crypto'
import type { Clock, Env, LogScope } from '../../../core/base/index.ts'
import { intactEntries, type KeyValueStore, type Promised } from '../../../core/storage/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import { type ActionOrder, type Done, isRefused, type OrderOutcome, refused } from './order.ts'

interface StoredOrder {
  /**
   * The order. Once it is done, it is stored without its input, which can name thousands of
   * messages.
   */
  readonly order: ActionOrder
  /** See {@link contentOf}. */
  readonly content: string
  /**
   * One sentence that says what the action will do. Null if the action is not resumed after a
   * restart.
   */
  readonly plan: string | null
  /** The result, or null while the action is running. */
  readonly done: Done | null
}

export interface Work {
  /**
   * Returns a preview of the action, or its refusal. Absent if the action is not resumed after a
   * restart.
   */
  plan?(): Promise<OrderOutcome>
  run(): Promise<OrderOutcome>
  /** Whether the input has a customer's data. */
  readonly isPrivate?: boolean
}

type Resume = (order: ActionOrder, plan: string | null) => Promise<OrderOutcome>

interface Entry {
  /** The id of the order's audit record. */
  readonly id: string
  /** The subject and name of the action, such as `queue purge`. */
  readonly what: string
  readonly content: string
  readonly answer: Promise<OrderOutcome>
  readonly untilMs: number
}

type Keys = Pick<Promised<KeyValueStore>, 'list' | 'put' | 'remove'>

const NAMESPACE = 'actions'
const DAY_MS = 86_400_000
const ENTRIES_MAX = 10_000

export class ActionJournal {
  readonly #clock: Clock
  readonly #log: LogScope
  /** The entries by key, oldest first. */
  readonly #entries = new Map<string, Entry>()
  /** The store for the journal, or undefined if it is not persisted. */
  #keys: Keys | undefined

  constructor({ clock, log }: Pick<Env, 'clock' | 'log'>) {
    this.#clock = clock
    this.#log = log.scope('fabric.monitoring')
  }

  /**
   * Loads the persisted journal.
   * @param resume Finishes an order that was running when the node was killed.
   */
  async open(keys: Keys, resume: Resume): Promise<void> {
    this.#keys = keys
    const nowMs = this.#clock.wall() * 1000
    const kept = await intactEntries<StoredOrder>(keys, NAMESPACE, nowMs, this.#log)
    for (const { key, value } of kept.sort((a, b) => a.value.order.at - b.value.order.at)) {
      const { content, done, order, plan } = value
      const untilMs = order.at * 1000 + DAY_MS - nowMs + this.#clock.monotonic()
      const answer =
        done === null ? this.#end(key, value, () => resume(order, plan)) : Promise.resolve(done)
      this.#entries.set(key, { id: order.id, what: actionName(order), content, answer, untilMs })
    }
  }

  has(key: string): boolean {
    return this.#entries.has(key)
  }

  /** Returns the id of an order's audit record. A repeated order has the id of the first one. */
  recordId({ id, key }: ActionOrder): string {
    return this.#entries.get(key ?? id)?.id ?? id
  }

  /** Executes an order unless it has been executed already. A refused order can be retried. */
  async once(order: ActionOrder, work: Work): Promise<OrderOutcome> {
    const key = order.key ?? order.id
    this.#forgetOld()
    const known = this.#entries.get(key)
    const content = contentOf(order)
    if (known === undefined) {
      const answer = this.#begin(key, { order, content, plan: null, done: null }, work)
      const untilMs = this.#clock.monotonic() + DAY_MS
      this.#entries.set(key, { id: order.id, what: actionName(order), content, answer, untilMs })
      return answer
    }
    if (known.content !== content) {
      return refused(
        409,
        `the Idempotency-Key was used for another action (${known.what}): use a new key for each action`,
      )
    }
    const outcome = await known.answer
    return isRefused(outcome) ? outcome : { ...outcome, is_repeated: true }
  }

  async #begin(key: string, begun: StoredOrder, work: Work): Promise<OrderOutcome> {
    if (this.#keys === undefined) return this.#end(key, begun, work.run)
    const isWithheld = work.isPrivate === true && this.#log.errors?.isStrict === true
    const order = isWithheld ? { ...begun.order, input: {} } : begun.order
    const planned = isWithheld ? undefined : await work.plan?.()
    // Store a plan even if the preview was refused. Whatever was missing, such as another node's
    // queue, may appear before the action runs.
    const kept = { ...begun, order, plan: planned === undefined ? null : planOf(order, planned) }
    await this.#persist(key, kept)
    return this.#end(key, kept, work.run)
  }

  async #end(
    key: string,
    begun: StoredOrder,
    run: () => Promise<OrderOutcome>,
  ): Promise<OrderOutcome> {
    const outcome = await run()
    // An order without a key cannot be repeated, so its result is not kept.
    if (isRefused(outcome) || begun.order.key === null) {
      this.#entries.delete(key)
      await this.#persist(key, undefined)
      return outcome
    }
    const order = { ...begun.order, input: {} }
    const details = outcome.is_secret === true ? {} : outcome.details
    await this.#persist(key, { ...begun, order, done: { ...outcome, details } })
    return outcome
  }

  /**
   * Persists a journal entry. A storage failure is only logged and the action still runs, because
   * an operator may be trying to free a full disk.
   * @param kept The entry, or undefined to remove it.
   */
  async #persist(key: string, kept: StoredOrder | undefined): Promise<void> {
    try {
      if (kept === undefined) await this.#keys?.remove(NAMESPACE, key)
      else {
        const expiresMs = kept.order.at * 1000 + DAY_MS
        await this.#keys?.put(NAMESPACE, key, JSON.stringify(kept), expiresMs)
      }
    } catch (error) {
      this.#log.warn(`action ${key} cannot be recorded in the storage: ${errorLine(error)}`)
    }
  }

  #forgetOld(): void {
    const nowMs = this.#clock.monotonic()
    for (const [key, { untilMs }] of this.#entries) {
      if (nowMs < untilMs && this.#entries.size <= ENTRIES_MAX) return
      this.#entries.delete(key)
    }
  }
}

function planOf(order: ActionOrder, preview: OrderOutcome): string {
  return isRefused(preview) ? `${actionName(order)} was ordered` : preview.summary
}

/** Returns a hash of the fields that a repeated order must share with the first one. */
function contentOf({ action, force, input, subject, target }: ActionOrder): string {
  const text = JSON.stringify([subject, action, target, input, force])
  return createHash('sha256').update(text).digest('base64')
}

function actionName({ action, subject }: ActionOrder): string {
  return `${subject} ${action}`
}
