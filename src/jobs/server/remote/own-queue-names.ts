/**
 * Remembers the names of the queues that this cluster has or has had. Another cluster may have a
 * queue of such a name, for example because it runs the same application for other customers. That
 * queue must not get this cluster's work, nor lose its own to this cluster's consumers, unless the
 * call names its cluster.
 *
 * A node that starts while a queue is down has never seen it, so its siblings tell it their names.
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

/** The storage namespace, whose keys are the names. */
const NAMES = 'queue.own_names'
/** Beyond this number, the name that was learned first is forgotten. */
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
  readonly #names = new Set<string>()
  /** The names are stored and shared only once another cluster has been seen. */
  #isFederated = false
  readonly stop: Cancel

  constructor(deps: OwnQueueNamesDeps) {
    this.#deps = deps
    for (const entry of deps.catalog.list('queues')) this.note(entry)
    this.stop = deps.catalog.observe(({ delta }) => {
      for (const entry of delta.queues) this.note(entry)
      if (!this.#isFederated && delta.nodes.some(({ cluster_id }) => cluster_id !== deps.clusterId))
        this.#federate()
    })
  }

  /** Loads the names that earlier runs of this node have stored. */
  async restore(): Promise<void> {
    const { env, keys } = this.#deps
    const stored = (await keys()?.list(NAMES, '', env.clock.wall() * 1000)) ?? []
    const names = stored.map(({ key }) => key)
    for (const name of names) this.#names.add(name)
    this.#tell(names)
  }

  linked(nodeId: string): void {
    if (this.#isFederated) this.#tell([...this.#names], [nodeId])
  }

  /**
   * Learns the names of a sibling, and passes the new ones on.
   * @throws {FrameError} If the payload is invalid.
   */
  receive(from: string, payload: unknown): void {
    if (!this.#isSibling(from)) return
    if (!this.#isFederated) this.#federate()
    // These names displace none, or full nodes would tell each other the same ones for ever.
    const names = readQueueNames(payload)
      .filter((name) => !this.#names.has(name))
      .slice(0, Math.max(0, NAMES_MAX - this.#names.size))
    for (const name of names) this.#add(name)
    this.#tell(names)
  }

  note({ cluster_id: cluster, queue_name: name }: QueueEntry): void {
    if (cluster === this.#deps.clusterId && !this.#names.has(name)) this.#add(name)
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

  #federate(): void {
    this.#isFederated = true
    for (const name of this.#names) this.#store(name)
    this.#tell([...this.#names])
  }

  #add(name: string): void {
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

  #tell(names: readonly string[], nodes = this.#deps.links.connected()): void {
    const siblings = nodes.filter((node) => this.#isSibling(node))
    for (let at = 0; at < names.length; at += NAMES_PER_FRAME) {
      const frame = queueNamesFrame(names.slice(at, at + NAMES_PER_FRAME))
      for (const node of siblings) this.#deps.links.send(node, frame)
    }
  }

  #isSibling(nodeId: string): boolean {
    const { clusterId, links } = this.#deps
    return links.has(nodeId, 'queue-names/1') && links.clusterOf(nodeId) === clusterId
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
