/**
 * Events for subscribers to the fabric's event stream. Node changes are detected only while there
 * is a subscriber, or while a recent one may return and ask for the events that it missed.
 */
import type { Env } from '../../../core/base/index.ts'
import type { EventRing } from './event-ring.ts'

export type FollowedEvents = ReturnType<typeof followedEvents>

/** How long change detection continues after the last subscriber has disconnected. */
const AWAY_MS = 600_000

export function followedEvents({ clock, random }: Pick<Env, 'clock' | 'random'>, ring: EventRing) {
  const beginnings: (() => void)[] = []
  let followers = 0
  let untilMs = Number.NEGATIVE_INFINITY
  /** Changes before this id may never have been noticed. */
  let begun = ''

  const isFollowed = (): boolean => followers > 0 || clock.monotonic() < untilMs

  return {
    publish: ring.publish,
    isFollowed,
    /** Calls `begin` whenever a subscriber arrives while change detection is off. */
    onFollowed: (begin: () => void) => void beginnings.push(begin),
    after: (eventId: string) =>
      isFollowed() && eventId >= begun ? ring.after(eventId) : undefined,
    get oldestId() {
      return ring.oldestId
    },
    observe(observer: Parameters<EventRing['observe']>[0]) {
      if (!isFollowed()) {
        begun = random.ulid()
        for (const begin of beginnings) begin()
      }
      followers++
      const stop = ring.observe(observer)
      return () => {
        stop()
        followers--
        untilMs = clock.monotonic() + AWAY_MS
      }
    },
  }
}
