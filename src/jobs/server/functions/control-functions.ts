/** The functions that change a queue as a whole. */

import type { QueueOutput } from '../../wire/index.ts'
import { andThen } from '../front/and-then.ts'
import type { Queue } from '../front/queue.ts'
import { withOperatorExpiry } from '../registry/declared-expiry.ts'
import { isUnchanged } from '../registry/option-changes.ts'
import { QueueNotFoundError } from '../registry/queue-access.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import type { Operation } from '../service/operation.ts'
import { operationAtQueue } from '../service/operation.ts'
import { deletionPreview, purgePreview } from '../service/removed-work.ts'
import type { FabricAccess } from '../serving/fabric-access.ts'

export function controlFunctions(access: FabricAccess, queues: QueueRegistry): Operation[] {
  return [
    operationAtQueue(access, 'queue_update', async ({ name }, { config }) => {
      const changes = await queues.update(name, (now) => withOperatorExpiry(config, now))
      if (changes === undefined) throw new QueueNotFoundError(`Queue ${name} has been deleted`)
      const status = isUnchanged(changes) ? ('unchanged' as const) : ('updated' as const)
      return access.onceKnown({ status, changes, ...access.here() })
    }),
    operationAtQueue(access, 'queue_redrive', (queue, { message_id }) =>
      andThen(queue.durably.redrive(message_id ?? undefined), (redriven) => ({
        redriven,
        ...access.here(),
      })),
    ),
    operationAtQueue(access, 'queue_pause', (queue) => setPaused(access, queue, true)),
    operationAtQueue(access, 'queue_resume', (queue) => setPaused(access, queue, false)),
    operationAtQueue(access, 'queue_purge_preview', async (queue, { of_deletion }) => ({
      summary: await (of_deletion ? deletionPreview(queue) : purgePreview(queue)),
    })),
    operationAtQueue(access, 'queue_purge', async (queue) => ({
      purged: await queue.purge(),
      ...access.here(),
    })),
  ]
}

type Paused = QueueOutput<'queue_pause'>

/** Pauses or resumes a queue. The result has `unchanged` if the queue was already in that state. */
function setPaused(access: FabricAccess, queue: Queue, paused: boolean): Paused | Promise<Paused> {
  return andThen<void, Paused>(queue.shared?.refresh(), () => {
    // `isPaused` is also true on a drained node, where no operator has paused the queue.
    const wasPaused = queue.moves?.isPaused ?? queue.isPaused
    return andThen<void, Paused>(paused ? queue.pause() : queue.resume(), () => ({
      paused,
      ...(wasPaused === paused && { unchanged: true }),
      ...access.here(),
    }))
  })
}
