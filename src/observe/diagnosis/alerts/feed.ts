/**
 * Delivers alert events to subscribers without ever waiting for them.
 *
 * Each subscriber has its own queue and is called from a timer. Threshold evaluation therefore
 * never runs subscriber code, and a subscriber that hangs delays only itself. The queue is bounded
 * and drops its oldest events when it overflows.
 */
import { BoundedQueue, type Cancel, type Env } from '../../../core/base/index.ts'
import type { AlertEvent } from '../../../core/telemetry/index.ts'

/**
 * A callback for alert events. If it returns a promise, the next event waits until the promise
 * settles.
 */
export type AlertSubscriber = (event: AlertEvent) => unknown

export type AlertFeed = ReturnType<typeof createAlertFeed>

/** Maximum number of events queued for one subscriber. */
const PENDING_MAX = 1_000

interface Subscription {
  readonly name: string
  readonly subscriber: AlertSubscriber
  readonly queue: BoundedQueue<AlertEvent>
  /** True while the queue is being drained or a drain is scheduled. */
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
    /** Adds a subscriber and returns a function that removes it. `name` is used in log messages. */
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
