import type { Membership } from '../../../cluster/fabric/index.ts'
import type { NodeWork } from '../../../core/wire/index.ts'

type Work = Pick<NodeWork, 'kind' | 'name' | 'version'>

export type LastWork = ReturnType<typeof rememberWork>

const NODES_MAX = 100
const WORK_MAX = 200

/**
 * Remembers what lost nodes used to offer. Their catalog entries expire while operators still want
 * to know which nodes took over.
 */
export function rememberWork(
  membership: Pick<Membership, 'observe'>,
  workOf: (nodeId: string) => readonly Work[],
) {
  /** The lost nodes, in the order in which they failed. */
  const last = new Map<string, readonly Work[]>()
  const stop = membership.observe(({ event: { node_id: id }, state }) => {
    last.delete(id)
    if (state !== 'failed') return
    last.set(id, workOf(id).slice(0, WORK_MAX))
    if (last.size > NODES_MAX) last.delete(last.keys().next().value as string)
  })
  return { of: (id: string) => last.get(id), stop }
}
