/** Warns when the triggers of a workflow do not fit its waits, or the events that are sent. */
import { RUN_MATCH_TAG_PREFIX } from '../../core/wire/browser.ts'
import type { QueuedMessage } from '../client/queued-message.ts'
import {
  EVENT_NAME_TAG,
  EVENTS_QUEUE,
  eventName,
  eventOriginIn,
  keyFieldOf,
  matchedFieldOf,
  pathAdvice,
  type StoredTrigger,
  tagsIn,
} from '../wire/browser.ts'
import { isFinalRefusal } from './final-refusal.ts'
import type { EventObserver, RunDeps } from './open-step.ts'

type Deps = Pick<RunDeps, 'adviseOnce' | 'client' | 'env' | 'workflow'>

/** Both times are in monotonic milliseconds. */
interface AwaitedName {
  awaitedMs: number
  askedMs: number
}

/** The names of signals can contain ids, so a worker watches only the first that it sees. */
const NAMES_MAX = 20
const ASKING = { everyMs: 30_000, forMs: 600_000 }

export class TriggerWatch implements EventObserver {
  readonly #deps: Deps
  readonly #triggers: readonly StoredTrigger[]
  readonly #matchedFields: readonly string[]
  /** The awaited names that are not in `receives`. Each is a plain signal, or else a mistake. */
  readonly #awaited = new Map<string, AwaitedName>()
  #mayAsk: boolean

  constructor(deps: Deps, triggers: readonly StoredTrigger[]) {
    this.#deps = deps
    this.#triggers = triggers
    this.#matchedFields = [...new Set(triggers.flatMap((one) => matchedFieldOf(one) ?? []))]
    this.#mayAsk = triggers.length > 0
  }

  delivered({ headers, messageId: run, payload }: QueuedMessage): void {
    if (this.#matchedFields.length === 0) return
    const trigger = this.#triggerOf(eventOriginIn(headers)?.name)
    if (trigger === undefined) return
    const event = { data: trigger.starts?.batch ? Object(payload)[0] : payload }
    // The input alone cannot tell, because a schema may have supplied the value.
    const tags = Object.keys(tagsIn(headers) ?? {})
    const values = tags.filter((name) => name.startsWith(RUN_MATCH_TAG_PREFIX))
    const field = this.#matchedFields.find((one) => keyFieldOf(event, one) === undefined)
    if (field === undefined || values.length >= this.#matchedFields.length) return
    const reason = pathAdvice(event, field)
    this.#deps.adviseOnce('matched field is missing', { event: trigger.event, field, reason, run })
  }

  sent(event: string): void {
    if (this.#awaited.has(event)) this.#reportWait(event)
  }

  /** A replay calls this too, so a wait that times out is examined again. */
  awaits(name: string): void {
    const { client, env, workflow } = this.#deps
    const { events = {}, workflows } = client.checks?.tables ?? {}
    const trigger = this.#triggerOf(name)
    if (trigger?.signals !== undefined || workflows?.[workflow]?.signals?.[name]) return
    if (trigger !== undefined || Object.hasOwn(events, name)) return this.#reportWait(name)
    const awaitedMs = env.clock.monotonic()
    const known = this.#awaited.get(name)
    if (known !== undefined) known.awaitedMs = awaitedMs
    else if (this.#awaited.size < NAMES_MAX && eventName.holds(name))
      this.#awaited.set(name, { awaitedMs, askedMs: Number.NEGATIVE_INFINITY })
    this.look()
  }

  /** Asks whether another process has sent an event with one of the awaited names. */
  look(): void {
    if (!this.#mayAsk) return
    const nowMs = this.#deps.env.clock.monotonic()
    for (const [name, times] of this.#awaited) {
      if (nowMs - times.askedMs < ASKING.everyMs || nowMs - times.awaitedMs > ASKING.forMs) continue
      times.askedMs = nowMs
      this.#ask(name).catch((error: unknown) => {
        if (isFinalRefusal(error)) this.#mayAsk = false
      })
    }
  }

  async #ask(name: string): Promise<void> {
    const query = { tags: { [EVENT_NAME_TAG]: name }, limit: 1 }
    const kwargs = { queue_name: EVENTS_QUEUE, query }
    const page = await this.#deps.client.callWith({ kwargs }, 'queue_job_list')
    if ((page as { readonly jobs: readonly unknown[] }).jobs.length > 0) this.#reportWait(name)
  }

  #reportWait(event: string): void {
    this.#deps.adviseOnce('event is not received', { event })
  }

  #triggerOf(name: string | undefined): StoredTrigger | undefined {
    return this.#triggers.find(({ event }) => event === name)
  }
}
