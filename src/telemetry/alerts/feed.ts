/**
 * Hands alert events to whoever wants them, without ever waiting for one of them.
 *
 * Each subscriber has a queue of its own and is called from a timer: evaluating thresholds never
 * runs foreign code, and a subscriber that hangs holds up nobody but itself. Its queue is bounded;
 * what it does not get to in time is dropped, oldest first.
 */
import { BoundedQueue, type Cancel, type Env } from '../../base/index.ts'
import type { AlertEvent } from './records.ts'

/** May return a promise; the next event waits for it. */
export type AlertSubscriber = (event: AlertEvent) => unknown

export type AlertFeed = ReturnType<typeof createAlertFeed>

/** Events a subscriber may be behind. */
const PENDING_MAX = 1_000

interface Subscription {
  readonly name: string
  readonly subscriber: AlertSubscriber
  readonly queue: BoundedQueue<AlertEvent>
  /** Set while the subscriber is, or is about to be, at work. */
  busy: boolean
  cancel: Cancel
}

export function createAlertFeed(env: Pick<Env, 'timers' | 'log'>) {
  const subscriptions = new Set<Subscription>()

  async function drain(subscription: Subscription): Promise<void> {
    while (subscriptions.has(subscription)) {
      const event = subscription.queue.shift()
      if (event === undefined) break
      try {
        await subscription.subscriber(event)
      } catch (error) {
        env.log.error(
          `Alert subscriber ${subscription.name} failed on ${event.alert.alert_id}; the next event is tried`,
          error,
        )
      }
    }
    subscription.busy = false
  }

  function end(subscription: Subscription): void {
    subscriptions.delete(subscription)
    subscription.cancel()
    subscription.queue.clear()
  }

  return {
    /** `name` is for the log. Returns how to stop. */
    subscribe(name: string, subscriber: AlertSubscriber): () => void {
      const queue = new BoundedQueue<AlertEvent>(PENDING_MAX)
      const subscription: Subscription = {
        name,
        subscriber,
        queue,
        busy: false,
        cancel: () => {},
      }
      subscriptions.add(subscription)
      return () => end(subscription)
    },
    publish(event: AlertEvent) {
      for (const subscription of subscriptions) {
        subscription.queue.push(event)
        if (subscription.busy) continue
        subscription.busy = true
        subscription.cancel = env.timers.after(0, () => void drain(subscription))
      }
    },
    stop() {
      for (const subscription of subscriptions) end(subscription)
    },
  }
}
