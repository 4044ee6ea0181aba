/** Functions that show queues and their messages, and change nothing. */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { matchesTopicGlob } from '../../../core/base/index.ts'
import type { QueueInfo } from '../../wire/index.ts'
import { andThen } from '../front/and-then.ts'
import type { Queue } from '../front/queue.ts'
import { listedQueues, queueOf } from '../remote/listing.ts'
import type { QueueAccess, QueueFunctionsDeps } from '../serving/queue-access.ts'
import { operation, operationAtQueue } from './queue-operation.ts'

const PEEKED_MAX = 1_000

export function inspectFunctions(
  access: QueueAccess,
  { anywhere, host: { visibility }, queues }: QueueFunctionsDeps,
): SystemFunction[] {
  return [
    operationAtQueue(access, 'queue_info', (queue) =>
      andThen<void, QueueInfo>(
        queue.shared?.refresh(),
        () => withJobs(queues.info(queue.name), queue) as QueueInfo,
      ),
    ),
    operation('queue_list', ({ pattern }, call) => {
      const known = anywhere
        .discover(pattern ?? undefined)
        .filter((entry) => access.joined?.absent.isDeleted(entry) !== true)
      const places = new Set(known.map(queueOf))
      const away = (access.joined?.absent.forgotten() ?? []).filter(
        ({ entry }) =>
          matchesTopicGlob(pattern ?? '#', entry.queue_name) && !places.has(queueOf(entry)),
      )
      const problems = new Map(away.map(({ entry, problem }) => [entry.node_id, problem]))
      return listedQueues(
        [...known, ...away.map(({ entry }) => entry)].filter(({ queue_name }) =>
          visibility.shows(queue_name, call.caller),
        ),
        (node) => access.problemOf(node) ?? problems.get(node),
      )
    }),
    operationAtQueue(access, 'queue_dead_letters', (queue, { limit, max_bytes }) =>
      queue.durably.deadLetters(limit, max_bytes as number),
    ),
    operationAtQueue(access, 'queue_peek', (queue, { limit, max_bytes }) =>
      queue.peek(Math.min(limit, PEEKED_MAX), max_bytes as number),
    ),
  ]
}

/** Only a queue that has blocked jobs or outcomes reports them. */
function withJobs(info: object | undefined, queue: Queue): object | undefined {
  const jobs = queue.jobs.summary()
  const count = jobs.blocked + (jobs.suspended ?? 0) + jobs.outcomes_kept
  return info === undefined || count === 0 ? info : { ...info, jobs }
}
