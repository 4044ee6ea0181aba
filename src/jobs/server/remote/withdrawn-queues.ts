/** Says why a running node no longer announces a queue that senders ask for. */
import type { Catalog } from '../../../cluster/fabric/index.ts'
import type { Cancel } from '../../../core/base/index.ts'
import {
  isNodeDrained,
  type RefusalLedger,
  type RefusalReasonName,
} from '../../../core/telemetry/index.ts'
import { REPORT_FUNCTION } from '../../../core/wire/index.ts'

type Sources = Pick<Catalog, 'functionsNamed' | 'node' | 'observe'>

/** If there are more, the queue that was removed first is forgotten. */
const QUEUES_MAX = 1_000

export class WithdrawnQueues {
  readonly #catalog: Sources
  readonly #refusals: RefusalLedger
  /** The node that had each queue last. */
  readonly #nodes = new Map<string, string>()
  readonly stop: Cancel

  constructor(catalog: Sources, refusals: RefusalLedger) {
    this.#catalog = catalog
    this.#refusals = refusals
    this.stop = catalog.observe(({ delta }) => {
      for (const { node_id, queue_name } of delta.queue_removals) {
        this.#nodes.delete(queue_name)
        this.#nodes.set(queue_name, node_id)
        if (this.#nodes.size > QUEUES_MAX)
          this.#nodes.delete(this.#nodes.keys().next().value as string)
      }
    })
  }

  /** Records a send that has found no queue. Other rules report a queue whose node is gone. */
  missed(queue: string): void {
    const node = this.#nodes.get(queue)
    const reason = node === undefined ? undefined : this.#whyNotAt(node)
    if (reason !== undefined)
      this.#refusals.record('send', queue, reason, `last announced by ${node}`, undefined, { node })
  }

  #whyNotAt(nodeId: string): RefusalReasonName | undefined {
    const node = this.#catalog.node(nodeId)
    if (node === undefined) return undefined
    if (!node.capabilities.includes('queue')) return 'queues_off'
    const reports = this.#catalog.functionsNamed(REPORT_FUNCTION)
    return isNodeDrained(reports, nodeId) ? 'drained' : 'queue_withdrawn'
  }
}
