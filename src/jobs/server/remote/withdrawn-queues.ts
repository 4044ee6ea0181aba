/**
 * Says why senders no longer find a queue: what this node has decided, or what its node has done.
 */
import type { SystemHost } from '../../../cluster/contract/index.ts'
import type { Catalog } from '../../../cluster/fabric/index.ts'
import type { Cancel } from '../../../core/base/index.ts'
import {
  isNodeDrained,
  type RefusalParticulars,
  type RefusalReasonName,
  SETTLING_SECONDS,
} from '../../../core/telemetry/index.ts'
import { REPORT_FUNCTION } from '../../../core/wire/index.ts'

type Sources = Pick<Catalog, 'functionsNamed' | 'node' | 'observe' | 'queues'>
type Host = Pick<SystemHost, 'env' | 'foreign' | 'refusals' | 'settings' | 'visibility'>

interface Removal {
  readonly node: string
  readonly cluster: string
  readonly atMs: number
  readonly isByPolicy: boolean
}

interface Cause extends RefusalParticulars {
  readonly reason: RefusalReasonName | 'gone'
  readonly detail: string
}

/** If there are more, the queue that was removed first is forgotten. */
const QUEUES_MAX = 1_000

export class WithdrawnQueues {
  readonly #catalog: Sources
  readonly #host: Host
  /** The latest removal of each queue from the catalog. */
  readonly #removals = new Map<string, Removal>()
  readonly stop: Cancel

  constructor(catalog: Sources, host: Host) {
    this.#catalog = catalog
    this.#host = host
    this.stop = catalog.observe(({ delta, source }) => {
      for (const { queue_name } of delta.queues) host.refusals.forget?.('send', queue_name, 'gone')
      for (const { cluster_id: cluster, node_id: node, queue_name } of delta.queue_removals) {
        const [atMs, isByPolicy] = [host.env.clock.monotonic(), source.kind === 'policy']
        this.#removals.delete(queue_name)
        this.#removals.set(queue_name, { node, cluster, atMs, isByPolicy })
        if (this.#removals.size > QUEUES_MAX)
          this.#removals.delete(this.#removals.keys().next().value as string)
      }
    })
  }

  /** Records a send that has found no queue, unless no node is known to have had it. */
  missed(queue: string): void {
    const cause = this.#keptOutHere(queue) ?? this.#removed(queue)
    if (cause === undefined) return
    const { detail, reason, ...particulars } = cause
    this.#host.refusals.record('send', queue, reason, detail, undefined, particulars)
  }

  #keptOutHere(queue: string): Cause | undefined {
    const { env, foreign, refusals, settings, visibility } = this.#host
    const [announced] = this.#catalog.queues(queue)
    if (announced !== undefined && !settings.fabricRoutingEnabled)
      return { reason: 'sends_not_relayed', detail: `announced by ${announced.node_id}` }
    const [offer] = foreign.of('queues', queue)
    if (offer !== undefined) {
      const { cluster_id: cluster, node_id } = offer
      const reason = foreign.reason ?? 'cluster_not_allowed'
      return { reason, detail: `announced by ${node_id}`, cluster }
    }
    if (!visibility.policy.enabled) return undefined
    const since = env.clock.wall() - settings.fabricCatalogTtlSeconds
    const refused = refusals
      .of('catalog', queue)
      .find(({ last_at, particulars }) => particulars?.code === 'queues' && last_at > since)
    const removal = this.#removals.get(queue)
    if (refused === undefined && !removal?.isByPolicy) return undefined
    return { reason: 'namespace_denied', detail: refused?.detail ?? `on ${removal?.node}` }
  }

  #removed(queue: string): Cause | undefined {
    const removal = this.#removals.get(queue)
    if (removal === undefined) return undefined
    const { cluster, node } = removal
    const reason = this.#whyNotAt(removal)
    return reason && { reason, detail: `last announced by ${node}`, node, cluster }
  }

  #whyNotAt({ atMs, node: nodeId }: Removal): Cause['reason'] | undefined {
    const node = this.#catalog.node(nodeId)
    if (node === undefined) {
      const mayBeRestarting = this.#host.env.clock.monotonic() - atMs < SETTLING_SECONDS * 1000
      return mayBeRestarting ? undefined : 'gone'
    }
    if (!node.capabilities.includes('queue')) return 'queues_off'
    const reports = this.#catalog.functionsNamed(REPORT_FUNCTION)
    return isNodeDrained(reports, nodeId) ? 'drained' : 'queue_withdrawn'
  }
}
