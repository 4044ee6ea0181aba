/**
 * Functions that change a queue as a whole: pause, resume and purge it, or redrive its dead
 * letters.
 */
import type { SystemFunction } from '../../contract/index.ts'
import { andThen } from '../core/and-then.ts'
import type { Queue } from '../core/queue.ts'
import { optional, ownCluster } from './function-parts.ts'
import type { QueueAccess } from './queue-access.ts'
import { queueFunction } from './queue-function.ts'

export function controlFunctions(access: QueueAccess): SystemFunction[] {
  return [
    queueFunction(
      access,
      'queue_redrive',
      'Puts dead letters back into their queue, all of them or one.',
      {
        message_id: optional('str | None', 'of the one; null: all'),
        target_cluster: ownCluster,
      },
      (queue, _call, messageId: string | null) =>
        andThen(queue.durably.redrive(messageId ?? undefined), (redriven) => ({
          redriven,
          ...access.here(),
        })),
    ),
    queueFunction(
      access,
      'queue_pause',
      'Stops the deliveries of a queue, which goes on taking messages.',
      { target_cluster: ownCluster },
      (queue) => setPaused(access, queue, true),
    ),
    queueFunction(
      access,
      'queue_resume',
      'Lets a paused queue deliver again.',
      { target_cluster: ownCluster },
      (queue) => setPaused(access, queue, false),
    ),
    queueFunction(
      access,
      'queue_purge',
      'Removes all messages that wait in a queue. Those in flight and dead letters stay.',
      { target_cluster: ownCluster },
      async (queue) => ({ purged: await queue.purge(), ...access.here() }),
    ),
  ]
}

/** The answer has `unchanged` where the queue was so before. */
function setPaused(access: QueueAccess, queue: Queue, paused: boolean): object | Promise<object> {
  // A queue of a drained node delivers nothing either.
  const wasPaused = queue.moves?.isPaused ?? queue.isPaused
  return andThen<void, object>(paused ? queue.pause() : queue.resume(), () => ({
    paused,
    ...(wasPaused === paused && { unchanged: true }),
    ...access.here(),
  }))
}
