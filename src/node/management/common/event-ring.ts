/**
 * Publishes the events for the management API's event stream, and buffers the latest ones for
 * readers that reconnect.
 *
 * Ids increase, so a reader that supplies the last id it received gets everything after it, even if
 * that event is no longer buffered. `numbers` events are not buffered, because they would soon
 * displace all others.
 */
import { BoundedQueue, type Cancel, type Env } from '../../../core/base/index.ts'
import type { ManagementEvent, ManagementEventType } from '../../../core/wire/index.ts'

export type EventRing = ReturnType<typeof createEventRing>

type PayloadOf<K extends ManagementEventType> = Extract<
  ManagementEvent,
  { readonly type: K }
>['payload']
type About = Partial<Pick<ManagementEvent, 'cluster_id' | 'node_id'>>

const EVENTS_KEPT = 10_000

export function createEventRing(
  { clock, random }: Pick<Env, 'clock' | 'random'>,
  max: number = EVENTS_KEPT,
) {
  const observers = new Set<(event: ManagementEvent) => void>()
  /** Events up to and including this id are no longer available. */
  let lost = random.ulid()
  const kept = new BoundedQueue<ManagementEvent>(max, ({ event_id }) => {
    lost = event_id
  })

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
      if (type !== 'numbers') kept.push(event)
      for (const observer of observers) observer(event)
    },
    /**
     * Returns the events after an id, oldest first, or undefined if some of them are no longer
     * buffered.
     */
    after: (eventId: string): readonly ManagementEvent[] | undefined =>
      eventId < lost ? undefined : [...kept].filter(({ event_id }) => event_id > eventId),
    get oldestId(): string | null {
      return kept.peek()?.event_id ?? null
    },
    /** Registers an observer that is called synchronously for each event. */
    observe(observer: (event: ManagementEvent) => void): Cancel {
      observers.add(observer)
      return () => observers.delete(observer)
    },
  }
}
