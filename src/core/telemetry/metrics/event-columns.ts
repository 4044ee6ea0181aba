/**
 * A queue of events in a compact form. Most events differ from earlier ones only in their id, their
 * time and their latency. Those are kept in columns, and events share the text of everything else.
 * An event then takes 40 bytes, where its object would take about 400.
 */
import type { MonitoringEvent } from '../../wire/index.ts'
import { keptId } from './kept-text.ts'

/** The chain to which an event belongs. */
interface Owner {
  readonly id: string
}

/** The JSON of the members that have no column. */
interface Details {
  readonly text: string
  /** The number of events that refer to it. */
  uses: number
}

type DetailValues = [
  MonitoringEvent['event_type'],
  MonitoringEvent['source_system'],
  MonitoringEvent['target_system'],
  MonitoringEvent['success'],
  MonitoringEvent['metadata'],
  MonitoringEvent['error_message'],
]

/** Five columns of eight bytes, with the room that an array keeps in reserve. */
const SLOT_BYTES = 60
/** A small object, its entry in a map, and the header of its string. */
const ENTRY_BYTES = 200

/** Returns at least the memory that a map needs for a small object under this key. */
export function entryBytes(key: string): number {
  return ENTRY_BYTES + 2 * key.length
}

export class EventColumns<O extends Owner> {
  readonly capacity: number
  length = 0
  /** The position of the next event, which is the number of events that were ever added. */
  end = 0
  readonly #owners: (O | undefined)[] = []
  /** Undefined where the tracking id is the correlation id. */
  readonly #trackingIds: (string | undefined)[] = []
  readonly #timestamps: number[] = []
  readonly #latenciesMs: number[] = []
  readonly #details: (Details | undefined)[] = []
  readonly #detailsByText = new Map<string, Details>()
  #textBytes = 0

  constructor(capacity: number) {
    this.capacity = capacity
  }

  /** An upper estimate of its memory, without that of the owners. */
  get bytes(): number {
    return this.#owners.length * SLOT_BYTES + this.#textBytes
  }

  /** Adds an event, and copies its texts. The caller must have made room for it. */
  push(event: MonitoringEvent, owner: O): void {
    const slot = this.end++ % this.capacity
    this.length++
    const trackingId = event.tracking_id === owner.id ? undefined : keptId(event.tracking_id)
    if (trackingId !== undefined) this.#textBytes += entryBytes(trackingId)
    this.#owners[slot] = owner
    this.#trackingIds[slot] = trackingId
    this.#timestamps[slot] = event.timestamp
    this.#latenciesMs[slot] = event.latency_ms
    this.#details[slot] = this.#share(event)
  }

  /** Removes the oldest event, and returns its owner. The ring must not be empty. */
  shift(): O {
    const slot = (this.end - this.length) % this.capacity
    const owner = this.#owners[slot] as O
    const trackingId = this.#trackingIds[slot]
    if (trackingId !== undefined) this.#textBytes -= entryBytes(trackingId)
    this.#release(this.#details[slot] as Details)
    this.#owners[slot] = this.#trackingIds[slot] = this.#details[slot] = undefined
    this.length--
    return owner
  }

  /** Returns the first `max` matching events from the position `from` on, oldest first. */
  filter(
    matches: (owner: O, trackingId: string) => boolean,
    { from = 0, max = Number.POSITIVE_INFINITY } = {},
  ): MonitoringEvent[] {
    const found: MonitoringEvent[] = []
    const first = Math.max(from, this.end - this.length)
    for (let position = first; position < this.end && found.length < max; position++) {
      const slot = position % this.capacity
      const owner = this.#owners[slot] as O
      if (matches(owner, this.#trackingIds[slot] ?? owner.id)) found.push(this.#eventAt(slot))
    }
    return found
  }

  #eventAt(slot: number): MonitoringEvent {
    const { id } = this.#owners[slot] as O
    const { text } = this.#details[slot] as Details
    const [type, source, target, success, metadata, error] = JSON.parse(text) as DetailValues
    return {
      tracking_id: this.#trackingIds[slot] ?? id,
      correlation_id: id,
      event_type: type,
      source_system: source,
      target_system: target,
      timestamp: this.#timestamps[slot] as number,
      latency_ms: this.#latenciesMs[slot] as number,
      success,
      metadata,
      error_message: error,
    }
  }

  #share(event: MonitoringEvent): Details {
    const text = JSON.stringify([
      event.event_type,
      event.source_system,
      event.target_system,
      event.success,
      event.metadata,
      event.error_message,
    ] satisfies DetailValues)
    let details = this.#detailsByText.get(text)
    if (details === undefined) {
      details = { text, uses: 0 }
      this.#detailsByText.set(text, details)
      this.#textBytes += entryBytes(text)
    }
    details.uses++
    return details
  }

  #release(details: Details): void {
    if (--details.uses > 0) return
    this.#detailsByText.delete(details.text)
    this.#textBytes -= entryBytes(details.text)
  }
}
