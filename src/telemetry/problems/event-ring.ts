/**
 * What the event stream of the management API sends, and the latest of it for readers that were
 * away.
 *
 * Ids rise, so a reader that names the last one it got is sent what came after it, whether that one
 * is still here or not. Numbers are not kept: the next ones take their place.
 */
import { BoundedQueue, type Cancel, type Env } from '../../base/index.ts'
import type { ManagementEvent, ManagementEventType } from '../../wire/index.ts'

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
  /** Nothing is known of events up to this one. */
  let lost = random.ulid()
  const kept = new BoundedQueue<ManagementEvent>(max, ({ event_id }) => {
    lost = event_id
  })

  return {
    /** Names the cluster and node that it concerns, if it is one. */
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
    /** Those after an id, the oldest first; undefined when some of them are lost. */
    after: (eventId: string): readonly ManagementEvent[] | undefined =>
      eventId < lost ? undefined : [...kept].filter(({ event_id }) => event_id > eventId),
    get oldestId(): string | null {
      return kept.peek()?.event_id ?? null
    },
    /** Called within the turn in which something happens. */
    observe(observer: (event: ManagementEvent) => void): Cancel {
      observers.add(observer)
      return () => observers.delete(observer)
    },
  }
}
