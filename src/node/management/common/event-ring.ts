/**
 * Publishes the events for the management API's event stream, and buffers the latest ones for
 * readers that reconnect.
 *
 * Ids increase, so a reader that supplies the last id it received gets everything after it, even if
 * that event is no longer buffered. `numbers` events are not buffered, because they would soon
 * displace all others.
 */
import { BoundedQueue, type Cancel, type Env } from '../../../core/base/index.ts'
import {
  encodeJson,
  type ManagementEvent,
  type ManagementEventType,
} from '../../../core/wire/index.ts'

export type EventRing = ReturnType<typeof createEventRing>

type PayloadOf<K extends ManagementEventType> = Extract<
  ManagementEvent,
  { readonly type: K }
>['payload']
type About = Partial<Pick<ManagementEvent, 'cluster_id' | 'node_id'>>

interface EventRingLimits {
  readonly eventsMax?: number
  /** Limits the JSON of all payloads together. */
  readonly charactersMax?: number | undefined
}

interface KeptEvent {
  readonly event: ManagementEvent
  readonly characters: number
}

const EVENTS_KEPT = 10_000
const CHARACTERS_KEPT = 2_000_000

export function createEventRing(
  { clock, random }: Pick<Env, 'clock' | 'random'>,
  { charactersMax = CHARACTERS_KEPT, eventsMax = EVENTS_KEPT }: EventRingLimits = {},
) {
  const observers = new Set<(event: ManagementEvent) => void>()
  /** Events up to and including this id are no longer available. */
  let lost = random.ulid()
  let keptCharacters = 0
  const kept = new BoundedQueue<KeptEvent>(eventsMax, forget)

  function forget({ characters, event }: KeptEvent): void {
    lost = event.event_id
    keptCharacters -= characters
  }

  function keep(event: ManagementEvent): void {
    const characters = encodeJson(event.payload).length
    keptCharacters += characters
    kept.push({ event, characters })
    while (keptCharacters > charactersMax) forget(kept.shift() as KeptEvent)
  }

  return {
    /**
     * Publishes an event. The last argument names the cluster and node, if the event concerns a
     * single one.
     */
    publish<K extends ManagementEventType>(
      type: K,
      payload: PayloadOf<K>,
      { cluster_id = null, node_id = null }: About = {},
    ) {
      const event = {
        event_id: random.ulid(),
        type,
        timestamp: clock.wall(),
        cluster_id,
        node_id,
        payload,
      } as ManagementEvent
      if (type !== 'numbers') keep(event)
      for (const observer of observers) observer(event)
    },
    /**
     * Returns the events after an id, oldest first, or undefined if some of them are no longer
     * buffered.
     */
    after: (eventId: string): readonly ManagementEvent[] | undefined =>
      eventId < lost
        ? undefined
        : Array.from(kept, ({ event }) => event).filter(({ event_id }) => event_id > eventId),
    kept: (): ManagementEvent[] => Array.from(kept, ({ event }) => event),
    get oldestId(): string | null {
      return kept.peek()?.event.event_id ?? null
    },
    /** Registers an observer that is called synchronously for each event. */
    observe(observer: (event: ManagementEvent) => void): Cancel {
      observers.add(observer)
      return () => observers.delete(observer)
    },
  }
}
