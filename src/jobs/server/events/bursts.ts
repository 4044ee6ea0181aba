/**
 * Collects the events that wait behind the one in flight. One write gives them to their collectors
 * and completes their jobs, so they need no stored plan, and a crash leaves none half done.
 *
 * A burst ends with the event that fills a collector, and before any job that has more to do than
 * to join an open one. That job is then delivered by itself.
 */
import type { Absorption } from '../../storage/index.ts'
import { eventOriginIn } from '../../wire/index.ts'
import { type Follower, untilGap } from '../front/follower-store.ts'
import type { StepClaim } from '../front/jobs/step-store.ts'
import { type CollectorParts, type Collectors, collectedSignal } from './collectors.ts'
import { type EventPayload, groupOf, TOPICS } from './event-jobs.ts'
import { contentOf, deliveredEvent, outcomeOf } from './event-messages.ts'
import type { EventWatch } from './event-watch.ts'
import { joinedTally, readTally, roomIn, SEAL, type Tally, tallyPart } from './tallies.ts'
import type { DeliveredEvent } from './triggered-runs.ts'

export interface BurstParts extends CollectorParts {
  readonly collectors: Collectors
  readonly watch: EventWatch
  readonly matches: { countClear(waiting: readonly WaitingEvent[]): Promise<number> }
}

export interface WaitingEvent extends Follower {
  readonly content: EventPayload
  readonly event: DeliveredEvent
  readonly group: string
}

interface PlacedEvent extends WaitingEvent {
  /** Its collector, as it will be with this event. */
  readonly tally: Tally
}

/** The first read is short, because the next job may already end the burst. */
const READ_SIZES = [20, 500]

export class Burst {
  readonly #parts: BurstParts
  readonly #claim: StepClaim
  /** The collector that each group's events can join, as far as it has been looked up. */
  readonly #open = new Map<string, Tally | undefined>()

  constructor(parts: BurstParts, claim: StepClaim) {
    this.#parts = parts
    this.#claim = claim
  }

  /**
   * @param place The collector that has just taken `head`.
   * @returns The id of the collector that has become full and is sealed, if one has.
   */
  async collect(head: DeliveredEvent, place: Tally): Promise<string | undefined> {
    const { queue, watch } = this.#parts
    const { max_deliveries_per_second: rate, message_ttl_seconds: ttl } = queue.config
    if (rate !== null || ttl !== null) return undefined
    let placed: PlacedEvent[] = []
    for (const size of READ_SIZES) {
      const max = Math.min(size, roomIn(place, head))
      const waiting = untilGap((await queue.followers.list(this.#claim, max)).map(waitingEvent))
      placed = await this.#place(await this.#withoutCancelling(head, waiting), place)
      if (placed.length < size) break
    }
    placed = placed.slice(0, await this.#parts.matches.countClear(placed))
    if (placed.length === 0) return undefined
    if (!(await queue.followers.absorb(this.#claim, absorptionOf(placed)))) return undefined
    for (const { content, event } of placed)
      if (content.others !== undefined) watch.note(event.origin, content).catch(() => {})
    return placed.find(fills)?.tally.id
  }

  /** An event that is also in `cancelOn` belongs to a burst only if it has no run to cancel. */
  async #withoutCancelling(
    head: DeliveredEvent,
    waiting: readonly WaitingEvent[],
  ): Promise<readonly WaitingEvent[]> {
    const first = waiting.find(({ event }) => event.cancels)
    // A failed run stays failed after the head has cancelled it.
    const options = { withFailed: !head.cancels }
    if (first === undefined || (await this.#parts.runs.open(first.event, options)).length === 0)
      return waiting
    return waiting.slice(0, waiting.indexOf(first))
  }

  async #place(waiting: readonly WaitingEvent[], ofHead: Tally): Promise<PlacedEvent[]> {
    const latest = new Map<string, Tally>()
    const placed: PlacedEvent[] = []
    for (const one of waiting) {
      const { event, group, submittedMs } = one
      if (!this.#open.has(group)) this.#open.set(group, await this.#find(one, ofHead))
      const open = latest.get(group) ?? this.#open.get(group)
      const own = await this.#parts.collectors.nextPlaceFor(event, submittedMs)
      const tally = open && joinedTally(open, event, own)
      if (tally === undefined) break
      latest.set(group, tally)
      placed.push({ ...one, tally })
      if (fills({ event, tally })) break
    }
    return placed
  }

  /** The head's plan may be from before an operator's retry, so its tally is read again. */
  async #find({ event, group }: WaitingEvent, { id }: Tally): Promise<Tally | undefined> {
    const { collectors, queue } = this.#parts
    const all = id.startsWith(group)
      ? [await readTally(queue.jobs, id)]
      : await collectors.list(event, event.tags)
    if (all.some(({ isSealed }) => isSealed)) return undefined
    return all.find((one) => one.id.startsWith(group))
  }
}

/** Returns undefined unless the job is a readable event for a debounce or a batch. */
function waitingEvent(follower: Follower): WaitingEvent | undefined {
  const { message } = follower
  const origin = eventOriginIn(message.options.headers)
  if (origin === undefined || message.topic !== TOPICS.event) return undefined
  const content = contentOf(message)
  const event = deliveredEvent(message, origin, content)
  if (event === undefined || !(event.starts?.batch ?? event.starts?.debounce)) return undefined
  return { ...follower, content, event, group: groupOf(event) }
}

function fills({ event, tally }: Pick<PlacedEvent, 'event' | 'tally'>): boolean {
  return roomIn(tally, event) <= 0
}

function absorptionOf(placed: readonly PlacedEvent[]): Absorption {
  const completed = placed.map(({ content, event: { origin, workflow }, message, tally }) => {
    const outcome = outcomeOf(origin, content, [{ workflow, effect: 'collected', runId: tally.id }])
    return { message, result: JSON.stringify(outcome) }
  })
  const recipients = [...Map.groupBy(placed, ({ tally }) => tally.id)].map(([id, own]) => {
    const last = own.at(-1) as PlacedEvent
    // With the seal, another node starts the run if this one crashes first.
    const parts = [tallyPart(last.tally), ...(fills(last) ? [SEAL] : [])]
    return { id, signals: own.map(({ event }) => collectedSignal(event)), parts }
  })
  return { completed, recipients }
}
