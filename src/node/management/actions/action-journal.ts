/**
 * What was ordered in the last day: an order that is repeated under its key gets the first answer,
 * and one that was under way when the node was killed is found again. Kept in the storage of the
 * node, where it has one.
 */
import { createHash } from 'node:crypto'
import type { Clock, Env, LogScope } from '../../../base/index.ts'
import { intactEntries, type KeyValueStore, type Promised } from '../../../storage/index.ts'
import { errorLine } from '../../../wire/index.ts'
import { type ActionOrder, type Done, isRefused, type Outcome, refused } from './order.ts'

interface Kept {
  /** Once it is done, without its input: that can name thousands of messages. */
  readonly order: ActionOrder
  /** See {@link contentOf}. */
  readonly content: string
  /** What it is about to do, as one sentence; null: it is not done again after a restart. */
  readonly plan: string | null
  /** Null: it has begun. */
  readonly done: Done | null
}

export interface Work {
  /** What would be done now, or why it cannot be. Absent: it is not done again after a restart. */
  plan?(): Promise<Outcome>
  run(): Promise<Outcome>
}

type Resume = (order: ActionOrder, plan: string | null) => Promise<Outcome>

interface Entry {
  /** Of its record. */
  readonly id: string
  /** `queue purge` */
  readonly what: string
  readonly content: string
  readonly answer: Promise<Outcome>
  readonly untilMs: number
}

type Keys = Pick<Promised<KeyValueStore>, 'list' | 'put' | 'remove'>

const NAMESPACE = 'actions'
const DAY_MS = 86_400_000
const ENTRIES_MAX = 10_000

export class ActionJournal {
  readonly #clock: Clock
  readonly #log: LogScope
  /** By key, the oldest first. */
  readonly #entries = new Map<string, Entry>()
  /** Undefined: nothing is kept. */
  #keys: Keys | undefined

  constructor({ clock, log }: Pick<Env, 'clock' | 'log'>) {
    this.#clock = clock
    this.#log = log.scope('fabric.monitoring')
  }

  /**
   * Takes up what was kept.
   * @param resume ends what had begun when the node was killed
   */
  async open(keys: Keys, resume: Resume): Promise<void> {
    this.#keys = keys
    const nowMs = this.#clock.wall() * 1000
    const kept = await intactEntries<Kept>(keys, NAMESPACE, nowMs, this.#log)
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

  /** Id of the record of an order: a repetition has that of the first one. */
  recordId({ id, key }: ActionOrder): string {
    return this.#entries.get(key ?? id)?.id ?? id
  }

  /** Carries out an order, unless that was done. What was refused can be tried again. */
  async once(order: ActionOrder, work: Work): Promise<Outcome> {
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
        `the Idempotency-Key was used for another action (${known.what}): take a new key for each`,
      )
    }
    const outcome = await known.answer
    return isRefused(outcome) ? outcome : { ...outcome, is_repeated: true }
  }

  async #begin(key: string, begun: Kept, work: Work): Promise<Outcome> {
    if (this.#keys === undefined) return this.#end(key, begun, work.run)
    const planned = await work.plan?.()
    // Also after a refused preview: what the order lacked, such as a queue of another node, can
    // appear before it runs.
    const kept = { ...begun, plan: planned === undefined ? null : planOf(begun.order, planned) }
    await this.#keep(key, kept)
    return this.#end(key, kept, work.run)
  }

  async #end(key: string, begun: Kept, run: () => Promise<Outcome>): Promise<Outcome> {
    const outcome = await run()
    // Without a key nobody can ask for it again.
    if (isRefused(outcome) || begun.order.key === null) {
      this.#entries.delete(key)
      await this.#keep(key, undefined)
      return outcome
    }
    const order = { ...begun.order, input: {} }
    const details = outcome.is_secret === true ? {} : outcome.details
    await this.#keep(key, { ...begun, order, done: { ...outcome, details } })
    return outcome
  }

  /**
   * An operator may want to free a disk that is full: what cannot be kept is done all the same.
   * @param kept undefined: nothing any more
   */
  async #keep(key: string, kept: Kept | undefined): Promise<void> {
    try {
      if (kept === undefined) await this.#keys?.remove(NAMESPACE, key)
      else {
        const expiresMs = kept.order.at * 1000 + DAY_MS
        await this.#keys?.put(NAMESPACE, key, JSON.stringify(kept), expiresMs)
      }
    } catch (error) {
      this.#log.warn(`action ${key} cannot be noted in the storage: ${errorLine(error)}`)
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

function planOf(order: ActionOrder, preview: Outcome): string {
  return isRefused(preview) ? `${actionName(order)} was ordered` : preview.summary
}

/** A hash of what a repetition has in common with the first order. */
function contentOf({ action, force, input, subject, target }: ActionOrder): string {
  const text = JSON.stringify([subject, action, target, input, force])
  return createHash('sha256').update(text).digest('base64')
}

function actionName({ action, subject }: ActionOrder): string {
  return `${subject} ${action}`
}
