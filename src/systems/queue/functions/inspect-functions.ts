/** Functions that show queues and their messages, and change nothing. */

import { matchesTopicGlob } from '../../../base/index.ts'
import type { Call } from '../../../rpc/index.ts'
import type { SystemFunction } from '../../contract/index.ts'
import { andThen } from '../core/and-then.ts'
import type { Queue } from '../core/queue.ts'
import { listedQueues, queueOf } from '../remote/listing.ts'
import { declare, maxBytes, optional } from './function-parts.ts'
import type { QueueAccess, QueueFunctionsDeps } from './queue-access.ts'
import { queueFunction } from './queue-function.ts'

const DEAD_LETTERS_LISTED = 100
const PEEKED = 10
const PEEKED_MAX = 1_000

export function inspectFunctions(
  access: QueueAccess,
  { host: { visibility }, queues }: Pick<QueueFunctionsDeps, 'host' | 'queues'>,
): SystemFunction[] {
  return [
    queueFunction(access, 'queue_info', 'Configuration and counts of a queue.', {}, (queue) =>
      andThen<void, object | undefined>(queue.shared?.refresh(), () =>
        withJobs(queues.info(queue.name), queue),
      ),
    ),
    declare(
      'queue_list',
      'Queues of all nodes, as far as this one knows and the caller may. One that several nodes share is listed once.',
      'list[dict]',
      { pattern: optional('str | None', 'only names that match; * and # are wildcards') },
      (call: Call, pattern: string | null) => {
        const known = queues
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
      },
    ),
    queueFunction(
      access,
      'queue_dead_letters',
      'Messages that were given up, oldest first, and why.',
      { limit: optional('int', 'most of them', DEAD_LETTERS_LISTED), max_bytes: maxBytes },
      (queue, _call, limit: number, bytesMax: number) => queue.durably.deadLetters(limit, bytesMax),
      { returns: 'list[dict]' },
    ),
    queueFunction(
      access,
      'queue_peek',
      'Shows the first messages that wait in a queue, in the order of delivery, and leaves them there.',
      {
        limit: optional('int', `most of them, up to ${PEEKED_MAX}`, PEEKED),
        max_bytes: maxBytes,
      },
      (queue, _call, limit: number, bytesMax: number) =>
        queue.peek(Math.min(limit, PEEKED_MAX), bytesMax),
      { returns: 'list[dict]' },
    ),
  ]
}

/** Only a queue that has blocked jobs or outcomes reports them. */
function withJobs(info: object | undefined, queue: Queue): object | undefined {
  const jobs = queue.jobs.summary()
  return info === undefined || jobs.blocked + jobs.outcomes_kept === 0 ? info : { ...info, jobs }
}
