/**
 * Remembers the names of the queues that this cluster has or has had. Another cluster may have a
 * queue of such a name, for example because it runs the same application for other customers. That
 * queue must not get this cluster's work, nor lose its own to this cluster's consumers, unless the
 * call names its cluster.
 *
 * A node that starts while a queue is down has never seen it, so the others tell it the names when
 * they link. That includes the nodes of other clusters and the hubs: all of its siblings may be
 * down or new, but a node through which it finds a foreign queue is running.
 */
import type { FabricHost } from '../../../cluster/contract/index.ts'
import type { Catalog } from '../../../cluster/fabric/index.ts'
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { NodeStorage } from '../../../core/storage/index.ts'
import { type Command, type QueueEntry, RawJson } from '../../../core/wire/index.ts'
import {
  EVENTS_QUEUE,
  LIMITS_QUEUE,
  QUEUE_OPERATIONS,
  type QueueOperationName,
  queueNamesFrame,
  readQueueNames,
} from '../../wire/index.ts'

export interface OwnQueueNamesDeps {
  readonly env: Pick<Env, 'clock'>
  readonly clusterId: string
  readonly catalog: Pick<Catalog, 'list' | 'observe' | 'queues'>
  readonly links: Pick<FabricHost['links'], 'clusterOf' | 'connected' | 'has' | 'send'>
  /** Returns undefined if this node has no disk of its own. */
  keys(): NodeStorage['keys'] | undefined
}

/** The storage namespace, with one key for each name of each cluster. */
const NAMES = 'queue.cluster_names'
/** Beyond this number for one cluster, the name that was learned first is forgotten. */
const NAMES_MAX = 100_000
const NAMES_PER_FRAME = 200
/** These functions use a queue that their call does not name. */
const IMPLIED_QUEUES: Readonly<Record<string, string>> = {
  queue_event_send: EVENTS_QUEUE,
  queue_limit: LIMITS_QUEUE,
  queue_limit_list: LIMITS_QUEUE,
  queue_limit_resume: LIMITS_QUEUE,
}

export class OwnQueueNames {
  readonly #deps: OwnQueueNamesDeps
  /** The names by cluster. Those of other clusters are kept only to tell them to their nodes. */
  readonly #names = new Map<string, Set<string>>()
  /** The names are stored and shared only once another cluster has been seen. */
  #isFederated = false
  readonly stop: Cancel

  constructor(deps: OwnQueueNamesDeps) {
    this.#deps = deps
    for (const entry of deps.catalog.list('queues')) this.note(entry)
    this.stop = deps.catalog.observe(({ delta }) => {
      for (const entry of delta.queues) this.note(entry)
      if (delta.nodes.some(({ cluster_id }) => cluster_id !== deps.clusterId)) this.#federate()
    })
  }

  /** Loads the names that earlier runs of this node have stored. */
  async restore(): Promise<void> {
    const { env, keys } = this.#deps
    const stored = (await keys()?.list(NAMES, '', env.clock.wall() * 1000)) ?? []
    if (stored.length === 0) return
    this.#federate()
    for (const { key } of stored) {
      const [cluster, name] = JSON.parse(key) as [string, string]
      this.#namesOf(cluster).add(name)
    }
    this.#tellAll()
  }

  linked(nodeId: string): void {
    const { clusterId, links } = this.#deps
    if (this.#isFederated) this.#tellAll([nodeId])
    else if (links.clusterOf(nodeId) !== clusterId) this.#federate()
  }

  /**
   * Learns names from another node, and passes the new ones on.
   * @throws {FrameError} If the payload is invalid.
   */
  receive(from: string, payload: unknown): void {
    const { cluster_id: cluster, names } = readQueueNames(payload)
    const { clusterId, links } = this.#deps
    if (cluster !== clusterId && links.clusterOf(from) !== clusterId) return
    this.#federate()
    const known = this.#namesOf(cluster)
    // These names displace none, or full nodes would tell each other the same ones for ever.
    const added = names
      .filter((name) => !known.has(name))
      .slice(0, Math.max(0, NAMES_MAX - known.size))
    for (const name of added) this.#add(cluster, name)
    this.#tell(cluster, added)
  }

  note({ cluster_id: cluster, queue_name: name }: QueueEntry): void {
    if (!this.#namesOf(cluster).has(name)) this.#add(cluster, name)
  }

  has(name: string): boolean {
    const { catalog, clusterId } = this.#deps
    return this.#namesOf(clusterId).has(name) || catalog.queues(name, clusterId).length > 0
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

  #namesOf(cluster: string): Set<string> {
    return this.#names.getOrInsertComputed(cluster, () => new Set())
  }

  #federate(): void {
    if (this.#isFederated) return
    this.#isFederated = true
    for (const [cluster, names] of this.#names) for (const name of names) this.#store(cluster, name)
    this.#tellAll()
  }

  #add(cluster: string, name: string): void {
    const names = this.#namesOf(cluster).add(name)
    if (this.#isFederated) this.#store(cluster, name)
    if (names.size <= NAMES_MAX) return
    const [oldest = ''] = names
    names.delete(oldest)
    this.#deps
      .keys()
      ?.remove(NAMES, keyOf(cluster, oldest))
      .catch(() => {})
  }

  #tellAll(nodes?: readonly string[]): void {
    for (const [cluster, names] of this.#names) this.#tell(cluster, [...names], nodes)
  }

  /** Siblings learn the names of all clusters, and other nodes only those of their own. */
  #tell(cluster: string, names: readonly string[], nodes?: readonly string[]): void {
    const { clusterId, links } = this.#deps
    const listeners = (nodes ?? links.connected()).filter((node) => {
      const theirs = links.clusterOf(node)
      return (theirs === clusterId || theirs === cluster) && links.has(node, 'queue-names/1')
    })
    for (let at = 0; listeners.length > 0 && at < names.length; at += NAMES_PER_FRAME) {
      const frame = queueNamesFrame(cluster, names.slice(at, at + NAMES_PER_FRAME))
      for (const node of listeners) links.send(node, frame)
    }
  }

  /** A failed write is ignored, because this run of the node still knows the name. */
  #store(cluster: string, name: string): void {
    this.#deps
      .keys()
      ?.put(NAMES, keyOf(cluster, name), 'true', null)
      .catch(() => {})
  }
}

function keyOf(cluster: string, name: string): string {
  return JSON.stringify([cluster, name])
}

function argumentOf({ args, fun, kwargs }: Command, parameter: string): unknown {
  const at = Object.keys(QUEUE_OPERATIONS[fun as QueueOperationName].input).indexOf(parameter)
  const given = kwargs[parameter] ?? args[at]
  return given instanceof RawJson ? given.parse() : given
}
