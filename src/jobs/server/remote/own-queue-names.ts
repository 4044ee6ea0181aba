/**
 * Remembers the names of the queues that this cluster has or has had. Another cluster may have a
 * queue of such a name, for example because it runs the same application for other customers. That
 * queue must not get this cluster's work, nor lose its own to this cluster's consumers, unless the
 * call names its cluster.
 */
import type { Catalog } from '../../../cluster/fabric/index.ts'
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { NodeStorage } from '../../../core/storage/index.ts'
import { type Command, type QueueEntry, RawJson } from '../../../core/wire/index.ts'
import {
  EVENTS_QUEUE,
  LIMITS_QUEUE,
  QUEUE_OPERATIONS,
  type QueueOperationName,
} from '../../wire/index.ts'

export interface OwnQueueNamesDeps {
  readonly env: Pick<Env, 'clock'>
  readonly clusterId: string
  readonly catalog: Pick<Catalog, 'list' | 'observe' | 'queues'>
  /** Returns undefined if this node has no disk of its own. */
  keys(): NodeStorage['keys'] | undefined
}

/** The storage namespace, whose keys are the names. */
const NAMES = 'queue.own_names'
/** Beyond this number, the name that was learned first is forgotten. */
const NAMES_MAX = 100_000
/** These functions use a queue that their call does not name. */
const IMPLIED_QUEUES: Readonly<Record<string, string>> = {
  queue_event_send: EVENTS_QUEUE,
  queue_limit: LIMITS_QUEUE,
  queue_limit_list: LIMITS_QUEUE,
  queue_limit_resume: LIMITS_QUEUE,
}

export class OwnQueueNames {
  readonly #deps: OwnQueueNamesDeps
  readonly #names = new Set<string>()
  /** The names are stored only once another cluster has been seen. */
  #isFederated = false
  readonly stop: Cancel

  constructor(deps: OwnQueueNamesDeps) {
    this.#deps = deps
    for (const entry of deps.catalog.list('queues')) this.note(entry)
    this.stop = deps.catalog.observe(({ delta }) => {
      for (const entry of delta.queues) this.note(entry)
      if (this.#isFederated || delta.nodes.every(({ cluster_id }) => cluster_id === deps.clusterId))
        return
      this.#isFederated = true
      for (const name of this.#names) this.#store(name)
    })
  }

  /** Loads the names that earlier runs of this node have stored. */
  async restore(): Promise<void> {
    const { env, keys } = this.#deps
    for (const { key } of (await keys()?.list(NAMES, '', env.clock.wall() * 1000)) ?? [])
      this.#names.add(key)
  }

  note({ cluster_id: cluster, queue_name: name }: QueueEntry): void {
    if (cluster !== this.#deps.clusterId || this.#names.has(name)) return
    this.#names.add(name)
    if (this.#isFederated) this.#store(name)
    if (this.#names.size <= NAMES_MAX) return
    const [oldest = ''] = this.#names
    this.#names.delete(oldest)
    this.#deps
      .keys()
      ?.remove(NAMES, oldest)
      .catch(() => {})
  }

  has(name: string): boolean {
    const { catalog, clusterId } = this.#deps
    return this.#names.has(name) || catalog.queues(name, clusterId).length > 0
  }

  /** Whether a command is about one of these queues, and names no other cluster. */
  concerns(command: Command): boolean {
    const { fun } = command
    if (!Object.hasOwn(QUEUE_OPERATIONS, fun)) return false
    const queue = IMPLIED_QUEUES[fun] ?? argumentOf(command, 'queue_name')
    const { clusterId } = this.#deps
    const cluster = argumentOf(command, 'target_cluster') ?? clusterId
    return typeof queue === 'string' && cluster === clusterId && this.has(queue)
  }

  /** A failed write is ignored, because this run of the node still knows the name. */
  #store(name: string): void {
    this.#deps
      .keys()
      ?.put(NAMES, name, 'true', null)
      .catch(() => {})
  }
}

function argumentOf({ args, fun, kwargs }: Command, parameter: string): unknown {
  const at = Object.keys(QUEUE_OPERATIONS[fun as QueueOperationName].input).indexOf(parameter)
  const given = kwargs[parameter] ?? args[at]
  return given instanceof RawJson ? given.parse() : given
}
