/**
 * The nodes of a cluster ask each other about their queues through a function that clients cannot
 * call.
 */

import type { FabricHost } from '../../../../cluster/contract/index.ts'
import type { Env } from '../../../../core/base/index.ts'
import { ownCall, ownCaller } from '../../../../core/rpc/index.ts'
import { encodeJson, errorLine, RawJson } from '../../../../core/wire/index.ts'

export const EXCHANGE_FUNCTION = 'queue_between_nodes'
/** The tag of that function on a node that sets its queues aside if its disk is a clone. */
export const REPORTS_CLONES_TAG = 'reports-clones'

/**
 * Sends a request to another node.
 * @param payloads Message payloads, which are passed on unchanged.
 * @returns Undefined if there was no reply. It is then unknown whether the other node acted on the
 *   request.
 */
export type AskNode = (
  node: string,
  request: { readonly kind: string; readonly [member: string]: unknown },
  payloads?: readonly RawJson[],
) => Promise<unknown>

const ANSWER_MS = 10_000

export function createNodeQuestions(
  env: Pick<Env, 'clock' | 'log' | 'random'>,
  clusterId: string,
  { callNode, catalog }: Pick<FabricHost, 'callNode' | 'catalog'>,
  signal: AbortSignal,
): AskNode {
  const log = env.log.scope('queue.manager')
  const caller = ownCaller(clusterId)
  return async (node, request, payloads = []) => {
    const target = catalog.functionsNamed(EXCHANGE_FUNCTION).find(({ node_id }) => node_id === node)
    if (target === undefined) return undefined
    try {
      const call = ownCall(env, caller, EXCHANGE_FUNCTION, ANSWER_MS, signal)
      const answer = await callNode(target, { args: [encodeJson(request), ...payloads] }, call)
      return answer instanceof RawJson ? answer.parse() : answer
    } catch (error) {
      if (log.debugOn)
        log.debug(`question kind=${request.kind} to=${node} failed: ${errorLine(error)}`)
      return undefined
    }
  }
}
