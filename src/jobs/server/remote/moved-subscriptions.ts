/**
 * Continues this process's subscriptions to a local queue after the queue has moved to another
 * node.
 */
import type { LogScope } from '../../../core/base/index.ts'
import type { FollowQueue, QueueSubscription } from '../front/subscriptions.ts'
import type { GlobalSubscriptions } from './global-subscriptions.ts'

export function followingQueue(
  queue: string,
  clusterId: string,
  subscriptions: GlobalSubscriptions,
  log: LogScope,
): FollowQueue {
  return (subscription) => {
    const { deliver, subscriberId, topicPattern } = subscription
    if (deliver === undefined || !canFollow(queue, subscription)) {
      log.error(
        `subscription of ${subscriberId} has ended: queue ${queue} has moved to another node; receive from it there, or subscribe with subscribeAnywhere`,
      )
      return undefined
    }
    const id = subscriptions.subscribe({
      subscriberId,
      queuePattern: queue,
      topicPattern,
      deliver,
      targetClusters: [clusterId],
    })
    return () => void subscriptions.unsubscribe(id)
  }
}

/**
 * Remote subscriptions support no groups, and can acknowledge only automatically, as the result of
 * a delivery.
 */
function canFollow(queue: string, { autoAcknowledge, group }: QueueSubscription): boolean {
  return autoAcknowledge && group === undefined && !/[*#]/.test(queue)
}
