/**
 * Reports how full the queues are. The counts change with every message, so the catalog does not
 * carry them, and the nodes that have the queues are asked instead.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { matchesTopicGlob, withTimeLimit } from '../../../core/base/index.ts'
import type { Call } from '../../../core/rpc/index.ts'
import type { QueueCounts, RawArgument } from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueAccess, QueueFunctionsDeps } from '../serving/queue-access.ts'
import { operation, parsed } from './queue-operation.ts'

const NODES_ASKED_MAX = 100
/** The timeout for each node, so that one that hangs does not delay the list. */
const ANSWER_MS = 2_000

export function countFunction(
  access: QueueAccess,
  { anywhere, host, queues }: QueueFunctionsDeps,
): SystemFunction {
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
