/** How an erasure learns which work has left the cluster, and whether it still exists. */
import type { SystemHost } from '../../../cluster/contract/index.ts'
import { ownCall, ownCaller } from '../../../core/rpc/index.ts'
import { answeredError, RawJson, remoteFailure, thrownClassOf } from '../../../core/wire/index.ts'
import type { ErasureHost } from '../erasure/erasure-host.ts'
import type { ForeignQueue } from '../erasure/foreign-work.ts'
import type { FabricAccess } from '../serving/fabric-access.ts'

/** This step concerns a node, which may have no queue. */
export const FOREIGN_QUEUES = 'foreignQueues'
const FUNCTION = 'queue_erase_step'
const ANSWER_MS = 30_000

/** @param isShared Whether the other nodes keep their notes in this node's database. */
export function foreignQuestions(
  { env, nodeId }: SystemHost,
  access: FabricAccess,
  isShared: boolean,
): NonNullable<ErasureHost['fabric']> {
  const newCall = () => ownCall(env, ownCaller(access.clusterId), FUNCTION, ANSWER_MS)
  return {
    async foreignQueues(tags) {
      const nodes = isShared ? [] : (access.joined?.fabric.catalog.functionsNamed(FUNCTION) ?? [])
      const question = { queue_name: '', step: FOREIGN_QUEUES, input: { tags }, local_only: true }
      const answers = nodes
        .filter(
          ({ cluster_id, node_id }) => cluster_id === access.clusterId && node_id !== nodeId(),
        )
        .filter(({ node_id }) => access.problemOf(node_id) === undefined)
        .map(async ({ node_id }) => {
          try {
            return valueIn<ForeignQueue[]>(await access.askNode(node_id, newCall(), question))
          } catch (error) {
            // A node that keeps no notes looks for a queue without a name.
            if (thrownClassOf(error) === 'QueueNotFoundError') return []
            throw error
          }
        })
      return (await Promise.all(answers)).flat()
    },
    async holds({ cluster, queue }, tags) {
      const kwargs = () => ({ step: 'holds', input: { tags } })
      return (
        valueIn(await access.at(queue, false, newCall(), kwargs, () => true, cluster)) !== false
      )
    },
  }
}

function valueIn<T>(answer: unknown): T {
  const value = answer instanceof RawJson ? answer.parse() : answer
  const failure = remoteFailure(value)
  if (failure) throw answeredError(failure)
  return value as T
}
