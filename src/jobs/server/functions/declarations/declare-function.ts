/**
 * The function `queue_declare`. A node offers it even while its queues are off, because a
 * declaration is what turns them on. Only `enable_default_queue = false` removes it.
 */

import type { FabricHost, SystemFunction, SystemHost } from '../../../../cluster/contract/index.ts'
import type { Call } from '../../../../core/rpc/index.ts'
import type { QueueDeclared, QueueInput } from '../../../wire/index.ts'
import { QUEUES_PRESETS, queueConfig } from '../../front/config.ts'
import { checkName } from '../../registry/queue-name.ts'
import { operation } from '../../service/operation.ts'
import { wireFunction } from '../wire-function.ts'
import type { ClusterDeclaration } from './cluster-declaration.ts'
import type { CreatorChoice } from './creator-choice.ts'
import { askToDeclare, NoQueueNodeError, queueNodes, STORAGE_TAG } from './queue-nodes.ts'
import type { StandingDeclarations } from './standing-declarations.ts'

/** The part of the queue system that declarations use. */
export interface DeclaringNode {
  readonly host: SystemHost
  readonly standing: StandingDeclarations
  readonly creators: CreatorChoice
  /** Undefined until the node has started. */
  readonly fabric: FabricHost | undefined
  readonly isOn: boolean
  /** Turns the node's queues on, if they are off. */
  turnOn(): Promise<ClusterDeclaration>
}

export function declareFunction(node: DeclaringNode): SystemFunction {
  const mode = node.host.settings.persistenceConfig?.mode
  const hasStorage = mode === 'sqlite' || mode === 'postgres'
  return wireFunction(
    operation('queue_declare', (input, call) => declare(node, input, call), {
      ...(hasStorage && { tags: [STORAGE_TAG] }),
    }),
  )
}

async function declare(
  node: DeclaringNode,
  input: QueueInput<'queue_declare'>,
  call: Call,
): Promise<QueueDeclared> {
  const { fabric, host, standing } = node
  const { clusterId, queuePreset } = host.settings
  const { local_only: isPassedOn, queue_name: name } = input
  const given = input.config ?? {}
  const cluster = input.target_cluster ?? call.caller.viewerCluster
  // Validate first, so that a deferred declaration does not fail later, when there is no caller to
  // report to.
  checkName(name)
  queueConfig(name, given, QUEUES_PRESETS[queuePreset].queue)
  const isOwnProgram = call.caller.connectionId === ''
  const deferred = (reason: string, node_id = host.nodeId()): QueueDeclared => ({
    status: 'deferred',
    changes: {},
    reason,
    node_id,
    cluster_id: clusterId,
  })
  if (input.candidate !== null) {
    const creator = fabric && node.creators.decide(fabric, name, input.candidate)
    return deferred('the creator was only chosen', creator ?? input.candidate)
  }
  if (fabric === undefined) {
    const answer = deferred('the node has not started')
    if (!isPassedOn && cluster === clusterId) standing.note(name, given, answer)
    return answer
  }
  if (cluster !== clusterId || !(node.isOn || isOwnProgram)) {
    if (isPassedOn) return deferred(`the queues of ${fabric.nodeId} are off`)
    const [other] = queueNodes(fabric, cluster)
    if (other !== undefined) {
      const answer = await askToDeclare(fabric, other, { queue_name: name, config: given }, call)
      await fabric.synced((id) => fabric.siblings().includes(id))
      return { ...answer, is_recorded: true }
    }
    if (cluster !== clusterId || !mayTurnOn(host, fabric, call)) throw new NoQueueNodeError(cluster)
  }
  const answer = await (await node.turnOn()).apply({
    call,
    name,
    given,
    isPassedOn,
    fabric,
    creators: node.creators,
  })
  if (!isPassedOn) standing.note(name, given, answer)
  return answer
}

/**
 * Browsers, tenants and callers on other nodes cannot turn queues on. They could otherwise fill the
 * memory of a node whose operator never chose to run queues.
 */
function mayTurnOn(host: SystemHost, fabric: FabricHost, { caller }: Call): boolean {
  const { connectionId, viewerTenant } = caller
  const isRemote = fabric.links.isConnected(connectionId) || host.isFromWeb?.(connectionId) === true
  return viewerTenant === null && !isRemote
}
