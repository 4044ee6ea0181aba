/** The parts in which a collector counts its events. */
import { encodeJson } from '../../../core/wire/index.ts'
import { type JobPart, numberedPart } from '../../storage/index.ts'
import { JOB_STEPS_MAX } from '../../wire/index.ts'
import type { JobStore } from '../front/jobs/job-store.ts'
import { runIdOf } from './event-jobs.ts'
import type { DeliveredEvent } from './triggered-runs.ts'

/** When an event was collected. This orders the events of one lane. */
export interface EventMoment {
  /** When the delivery began, in Unix seconds on the clock of the storage, or a later time. */
  readonly at: number
  /** Orders the events that have the same time. */
  readonly turn: number
}

/** A collector, with the number and size of its events. */
export interface Tally {
  readonly id: string
  readonly count: number
  readonly characters: number
  /** It is due at the earlier of these times, in Unix seconds on the clock of the storage. */
  readonly quietAt: number
  readonly latestAt: number
  /** The earlier collector that had no room for the first event. */
  readonly follows?: string | undefined
  /** The last event. A stored tally may lack it, or have one from an earlier `count`. */
  readonly last?: EventMoment & { readonly count: number }
}

export interface StoredTally extends Tally {
  readonly isSealed: boolean
}

/** These parts are numbered downwards, so that one short read finds the latest. */
const TALLY = 'tally/'
/** This part comes first. It says that the run may have started, so no event may be added. */
export const SEAL: JobPart = { name: numberedPart(TALLY, 0), value: '' }
/** The other half of a job's signals is left for the events that its run receives. */
const EVENTS_MAX = JOB_STEPS_MAX / 2
const BATCH_CHARACTERS_MAX = 500_000
const DEBOUNCE_CHARACTERS_MAX = 16_000_000
const EMPTY = { count: 0, characters: 0, quietAt: 0, latestAt: 0 }

/** Returns the tally of the collector that an event opens if it joins no other. */
export function firstTally(event: DeliveredEvent, submittedMs: number, moment: EventMoment): Tally {
  const { maxMs = 0, quietMs = maxMs } = { ...event.starts?.batch, ...event.starts?.debounce }
  return {
    id: runIdOf(event),
    count: 1,
    characters: encodeJson(event.data).length,
    quietAt: (submittedMs + quietMs) / 1000,
    latestAt: (submittedMs + maxMs) / 1000,
    last: { ...moment, count: 1 },
  }
}

/**
 * Returns the tally of a collector with one more event, or undefined if it has no room.
 * @param own The {@link firstTally} of that event.
 */
export function joinedTally(open: Tally, event: DeliveredEvent, own: Tally): Tally | undefined {
  const [count, characters] = [open.count + 1, open.characters + own.characters]
  const charactersMax = event.starts?.batch ? BATCH_CHARACTERS_MAX : DEBOUNCE_CHARACTERS_MAX
  if (roomIn(open, event) <= 0 || characters > charactersMax) return undefined
  return {
    id: open.id,
    count,
    characters,
    quietAt: Math.max(open.quietAt, own.quietAt),
    latestAt: open.latestAt,
    ...(own.last && { last: { ...own.last, count } }),
  }
}

/** Returns how many more events like this one a collector takes. */
export function roomIn({ count }: Tally, { starts }: DeliveredEvent): number {
  return (starts?.batch?.max ?? EVENTS_MAX) - count
}

export function tallyPart(tally: Tally): JobPart {
  return { name: numberedPart(TALLY, JOB_STEPS_MAX - tally.count), value: JSON.stringify(tally) }
}

export async function readTally(jobs: JobStore, id: string): Promise<StoredTally> {
  const [first] = await jobs.parts(id, TALLY, '', 1)
  const isSealed = first?.name === SEAL.name
  const [latest] = isSealed ? await jobs.parts(id, TALLY, SEAL.name, 1) : [first]
  return { ...(latest ? (JSON.parse(latest.value) as Tally) : EMPTY), id, isSealed }
}
