/**
 * Builds the table of queues, which shows how full each queue is. Queue options are left out
 * because they would make the table too wide for a terminal.
 */
import { type Client, RpcError } from '../../../client-node.ts'

interface ListedQueue {
  readonly queue_name: string
  readonly cluster_id: string
  readonly nodes: readonly string[]
  readonly problem?: string | null
  readonly trouble?: string | null
  readonly health: string
}

/** One entry in the result of `queue_counts`. */
interface QueueCounts {
  readonly queue_name: string
  readonly node_id: string
  readonly waiting: number
  readonly in_flight: number
  readonly dead_letters: number
  readonly consumers: number
}

/**
 * Combines a list of queues with their message counts.
 * @param listed The result of `queue_list` for `pattern`.
 * @returns The table rows as JSON text.
 */
export async function queueTable(client: Client, listed: string, pattern = '#'): Promise<string> {
  const counted = Map.groupBy(await countsOf(client, pattern), ({ queue_name }) => queue_name)
  const queues = (JSON.parse(listed) as readonly ListedQueue[]).map((queue) => {
    const { cluster_id, health, nodes, queue_name } = queue
    const counts = counted.get(queue_name)?.filter(({ node_id }) => nodes.includes(node_id)) ?? []
    const [first] = counts
    return {
      queue_name,
      nodes,
      cluster_id,
      health,
      waiting: first?.waiting ?? null,
      in_flight: first?.in_flight ?? null,
      dead: first?.dead_letters ?? null,
      consumers: first === undefined ? null : counts.reduce((sum, one) => sum + one.consumers, 0),
      problem: queue.problem ?? queue.trouble ?? null,
    }
  })
  return JSON.stringify({ queues })
}

/** Returns no counts if the node refuses, because a token need not have the right to read them. */
async function countsOf(client: Client, pattern: string): Promise<readonly QueueCounts[]> {
  try {
    return (await client.call('queue_counts', pattern)) as readonly QueueCounts[]
  } catch (error) {
    if (error instanceof RpcError) return []
    throw error
  }
}
