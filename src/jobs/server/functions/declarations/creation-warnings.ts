/**
 * Warns about the two surprises of `node.queues.create`: it ignores the options of a queue that
 * exists, and it creates a separate queue in each process. Each is logged once for each queue.
 */

import type { FabricHost } from '../../../../cluster/contract/index.ts'
import type { Cancel, LogScope } from '../../../../core/base/index.ts'
import type { QueueConfig } from '../../../wire/index.ts'
import type { Queue } from '../../front/queue.ts'
import {
  changesBetween,
  changesText,
  isUnchanged,
  updatedConfig,
} from '../../registry/option-changes.ts'

/** The maximum number of queues in the largest preset. Further names are not watched. */
const NAMES_MAX = 5_000

export class CreationWarnings {
  readonly #log: LogScope
  readonly #withIgnoredOptions = new WeakSet<Queue>()
  /** The names that the application has passed to `create`, and whether it was warned. */
  readonly #created = new Map<string, boolean>()
  /** Set by `watch`. It returns another node that has a separate queue of the same name. */
  #rivalOf: ((name: string) => string | undefined) | undefined
  #stopObserving: Cancel | undefined

  constructor(log: LogScope) {
    this.#log = log
  }

  /** Called when `create` has found that the queue already exists. */
  notCreated(queue: Queue | undefined, given: Partial<QueueConfig> = {}): void {
    if (queue === undefined || this.#withIgnoredOptions.has(queue)) return
    const { config, name } = queue
    const changes = changesBetween(config, updatedConfig(name, given, config))
    if (isUnchanged(changes)) return
    this.#withIgnoredOptions.add(queue)
    this.#log.warn(
      `queue ${name} exists, so create() did not change ${changesText(changes)}; use node.declareQueue(), which also updates options`,
    )
  }

  /**
   * Records that the application has called `create`, whether the queue was new or already stored.
   */
  created(name: string): void {
    if (this.#created.has(name) || this.#created.size >= NAMES_MAX) return
    this.#created.set(name, false)
    this.#check(name)
  }

  /** @param isApart Returns whether this node's queue is separate from those of other nodes. */
  watch(
    { catalog, nodeId, nodeProblem }: Pick<FabricHost, 'catalog' | 'nodeId' | 'nodeProblem'>,
    clusterId: string,
    isApart: (name: string) => boolean,
  ): void {
    const rivalOf = (name: string) =>
      catalog
        .queues(name, clusterId)
        .find(({ node_id: id }) => isApart(name) && id !== nodeId && nodeProblem(id) === undefined)
        ?.node_id
    this.#rivalOf = rivalOf
    this.#stopObserving = catalog.observe(({ delta }) => {
      for (const { queue_name } of delta.queues) this.#check(queue_name)
    })
  }

  close(): void {
    this.#stopObserving?.()
  }

  #check(name: string): void {
    const rival = this.#created.get(name) === false ? this.#rivalOf?.(name) : undefined
    if (rival === undefined) return
    this.#created.set(name, true)
    this.#log.warn(
      `queue ${name} exists both here and on ${rival}, because node.queues.create() makes a separate queue in each process: a consumer gets the messages of only one, and ids and keys hold only within each. Use node.declareQueue() for one queue in the whole cluster`,
    )
  }
}
