/** Functions that show queues and their messages, and change nothing. */

import { matchesTopicGlob, withTimeLimit } from '../../../core/base/index.ts'
import type { Call } from '../../../core/rpc/index.ts'
import type { QueueCounts, QueueInfo, RawArgument } from '../../wire/index.ts'
import { andThen } from '../front/and-then.ts'
import { fitting } from '../front/message-size.ts'
import type { Queue } from '../front/queue.ts'
import { checkTagFilter } from '../front/tag-options.ts'
import { peekTagged, taggedDeadLetters } from '../front/tagged-messages.ts'
import { listedQueues, queueOf } from '../remote/listing.ts'
import type { Operation } from '../service/operation.ts'
import { operation, operationAtQueue, parsed } from '../service/operation.ts'
import type { FabricAccess, QueueFunctionsDeps } from '../serving/fabric-access.ts'

const PEEKED_MAX = 1_000

export function inspectFunctions(
  access: FabricAccess,
  { anywhere, host: { visibility }, queues }: QueueFunctionsDeps,
): Operation[] {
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
    operationAtQueue(access, 'queue_dead_letters', (queue, { limit, max_bytes, tags }) =>
      tags === null
        ? queue.durably.deadLetters(limit, max_bytes as number)
        : taggedDeadLetters(
            queue,
            checkTagFilter('the list of dead letters', tags),
            limit,
            max_bytes as number,
          ),
    ),
    operationAtQueue(access, 'queue_peek', async (queue, { limit, max_bytes, tags }) => {
      const max = Math.min(limit, PEEKED_MAX)
      if (tags === null) return queue.peek(max, max_bytes as number)
      const found = await peekTagged(queue, checkTagFilter('the list of messages', tags), max)
      return fitting(queue.name, found, max_bytes as number)
    }),
  ]
}

/** Only a queue that has blocked jobs or outcomes reports them. */
function withJobs(info: object | undefined, queue: Queue): object | undefined {
  const jobs = queue.jobs.summary()
  const count = jobs.blocked + jobs.suspended + jobs.outcomes_kept
  return info === undefined || count === 0 ? info : { ...info, jobs }
}

const NODES_ASKED_MAX = 100
/** The timeout for each node, so that one that hangs does not delay the list. */
const ANSWER_MS = 2_000

/**
 * Reports how full the queues are. The counts change with every message, so the catalog does not
 * carry them, and the nodes that have the queues are asked instead.
 */
export function countFunction(
  access: FabricAccess,
  { anywhere, host, queues }: QueueFunctionsDeps,
): Operation {
  async function ask(node: string, call: Call, pattern: string): Promise<readonly QueueCounts[]> {
    const kwargs = { queue_name: pattern, local_only: true }
    const asking = () => access.askNode(node, call, kwargs)
    const answer = await withTimeLimit(host.env.timers, ANSWER_MS, asking, () => new Error('late'))
    return parsed(answer as RawArgument<readonly QueueCounts[]>) ?? []
  }

  return operation('queue_counts', async ({ local_only: isLocal, queue_name: pattern }, call) => {
    const nodeId = host.nodeId()
    const own = queues
      .list()
      .filter(({ name }) => matchesTopicGlob(pattern, name))
      .map((queue) => countsOf(queue, nodeId))
    const others = [...new Set(anywhere.discover(pattern).map(({ node_id }) => node_id))]
      .filter((node) => !isLocal && node !== nodeId && access.problemOf(node) === undefined)
      .slice(0, NODES_ASKED_MAX)
    const answers = await Promise.all(
      others.map((node) => ask(node, call, pattern).catch(() => [])),
    )
    return [...own, ...answers.flat()].filter(({ queue_name }) =>
      host.visibility.shows(queue_name, call.caller),
    )
  })
}

function countsOf(queue: Queue, nodeId: string): QueueCounts {
  const counts = queue.statistics()
  const working =
    queue.shared?.services().filter(({ inFlight, node }) => node === nodeId && inFlight > 0)
      .length ?? queue.heldMessages().size
  return {
    queue_name: queue.name,
    node_id: nodeId,
    waiting: counts.current_queue_size,
    in_flight: counts.current_in_flight_count,
    dead_letters: counts.dead_letters,
    // Use the larger count, because a busy consumer may or may not also be waiting for its next
    // message.
    consumers: Math.max(queue.subscriptionCount + counts.waiting_receivers, working),
  }
}
