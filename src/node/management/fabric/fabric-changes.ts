/**
 * Records changes in the fabric: nodes that start, vanish, leave or change their version, and
 * clusters that gain or lose a link.
 */

import type { Catalog } from '../../../cluster/fabric/index.ts'
import {
  type Cancel,
  decodeUlidTime,
  type Env,
  isUlid,
  type LogScope,
  maskCredentials,
} from '../../../core/base/index.ts'
import { intactEntries, type StateStorage } from '../../../core/storage/index.ts'
import {
  type Change,
  type ClusterEdge,
  errorLine,
  type NodeRow,
  PASSIVE_NODE_ID,
  type Problem,
} from '../../../core/wire/index.ts'
import type { NodeProblems } from '../../diagnosis/index.ts'
import type { EventRing } from '../common/event-ring.ts'
import type { NodeTable } from '../nodes/node-table.ts'
import { CHANGES_KEPT_SECONDS, createChangeList, type FabricChange } from './change-list.ts'

export interface FabricChangesDeps {
  readonly env: Env
  readonly table: Pick<NodeTable, 'row' | 'rows'>
  readonly catalog: Pick<Catalog, 'instanceOf'>
  readonly problems: Pick<NodeProblems, 'observe' | 'past' | 'present'>
  readonly events: Pick<EventRing, 'publish'>
  edges(): readonly ClusterEdge[]
}

interface KnownNode {
  readonly row: NodeRow
  /** The instance id of the node's process. */
  readonly instance: string | undefined
}

const NAMESPACE = 'changes'
const CHECK_INTERVAL_MS = 5_000
/**
 * Node starts up to this long before this node's own start are recorded, which covers this node and
 * those started together with it.
 */
const BEGINNING_SECONDS = 10
/** How long a newly started node needs to discover the existing nodes and links. */
const SETTLING_SECONDS = 30

export class FabricChanges {
  readonly #deps: FabricChangesDeps
  readonly #clock: Env['clock']
  readonly #log: LogScope
  readonly #list: ReturnType<typeof createChangeList>
  readonly #startedAt: number
  readonly #stops: Cancel[] = []
  #nodes: ReadonlyMap<string, KnownNode> = new Map()
  readonly #links = new Map<string, ClusterEdge>()
  readonly #acknowledged = new Set<string>()
  #keys: StateStorage['keys'] | undefined

  constructor(deps: FabricChangesDeps) {
    const { env } = deps
    this.#deps = deps
    this.#clock = env.clock
    this.#log = env.log.scope('core.persistence')
    this.#list = createChangeList(env)
    this.#startedAt = env.clock.wall()
  }

  /** Returns the changes in a time range, newest first. */
  between(since: number, until: number): readonly Change[] {
    const { problems } = this.#deps
    return this.#list.between(since, until, [...problems.present(), ...problems.past()])
  }

  get knownSince(): number {
    return this.#list.knownSince
  }

  /**
   * Restores the stored changes and starts watching. Rejects with `StorageError` if the storage
   * cannot be read.
   */
  async start(storage: Pick<StateStorage, 'keys'> | undefined): Promise<void> {
    const found =
      storage === undefined
        ? []
        : await intactEntries<Change>(storage.keys, NAMESPACE, this.#clock.wall() * 1000, this.#log)
    this.#list.restore(found.map(({ value }) => value))
    this.#keys = storage?.keys
    this.#stops.push(
      this.#deps.problems.observe((problem) => this.#noteAcknowledgement(problem)),
      this.#deps.env.timers.every(CHECK_INTERVAL_MS, () => {
        this.#checkNodes()
        this.#checkLinks()
      }),
    )
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop()
  }

  #note(change: FabricChange): void {
    const line = this.#list.note(change)
    this.#deps.events.publish(
      'change',
      { change: line },
      { cluster_id: line.cluster_id, node_id: line.node_id },
    )
    this.#keys
      ?.put(
        NAMESPACE,
        line.event_id,
        maskCredentials(JSON.stringify(line)),
        (line.at + CHANGES_KEPT_SECONDS) * 1000,
      )
      .catch((error: unknown) => {
        if (this.#log.debugOn)
          this.#log.debug(`a change was not stored id=${line.event_id}: ${errorLine(error)}`)
      })
  }

  #noteNode(
    type: string,
    { cluster_id, name, node_id }: NodeRow,
    what: string,
    many: string,
    at = this.#clock.wall(),
  ): void {
    const subjects = [{ kind: 'node', id: node_id, text: name }] as const
    this.#note({ type, at, text: `${name} ${what}.`, subjects, many, clusterId: cluster_id })
  }

  /**
   * Handles a previously unknown node, which has either just started or just been discovered by
   * this node.
   */
  #noteNewNode({ instance, row }: KnownNode): void {
    if (row.status === 'unavailable' || row.node_id === PASSIVE_NODE_ID) return
    const now = this.#clock.wall()
    const startAt =
      instance !== undefined && isUlid(instance) ? decodeUlidTime(instance) / 1000 : undefined
    const isNew =
      startAt === undefined
        ? now - this.#startedAt > SETTLING_SECONDS
        : startAt > this.#startedAt - BEGINNING_SECONDS
    if (isNew)
      this.#noteNode('node_started', row, 'started', 'nodes started', Math.min(startAt ?? now, now))
  }

  #compare({ instance, row }: KnownNode, before: KnownNode): void {
    const { status, version } = row
    const { status: was, version: old } = before.row
    const isRestarted =
      instance !== undefined && before.instance !== undefined && instance !== before.instance
    if (isRestarted) this.#noteNode('node_restarted', row, 'was restarted', 'nodes were restarted')
    if (old !== null && version !== null && old !== version) {
      const what = `version ${version} now`
      this.#noteNode('node_upgraded', row, `runs ${what}`, `nodes run ${what}`)
    }
    if (status === was) return
    if (status === 'unavailable') this.#noteNode('node_vanished', row, 'vanished', 'nodes vanished')
    else if (was === 'unavailable' && !isRestarted)
      this.#noteNode('node_returned', row, 'is back', 'nodes are back')
    if (status === 'drained')
      this.#noteNode('node_drained', row, 'takes no new work', 'nodes take no new work')
    else if (was === 'drained' && status !== 'unavailable')
      this.#noteNode('node_undrained', row, 'takes work again', 'nodes take work again')
  }

  #checkNodes(): void {
    const before = this.#nodes
    this.#nodes = new Map(
      this.#deps.table.rows().map((row) => [
        row.node_id,
        {
          row,
          instance: this.#deps.catalog.instanceOf(row.node_id) ?? before.get(row.node_id)?.instance,
        },
      ]),
    )
    for (const [id, node] of this.#nodes) {
      const known = before.get(id)
      if (known === undefined) this.#noteNewNode(node)
      else this.#compare(node, known)
    }
    for (const [id, { row }] of before) {
      // A vanished node is eventually forgotten, which is not a change worth recording.
      if (!this.#nodes.has(id) && row.status !== 'unavailable')
        this.#noteNode('node_left', row, 'left', 'nodes left')
    }
  }

  #checkLinks(): void {
    for (const edge of this.#deps.edges()) {
      const { known_by, source_cluster: source, status, target_cluster: target } = edge
      const key = `${source}\n${target}`
      const was = this.#links.get(key)
      this.#links.set(key, edge)
      const isUp = status === 'up'
      // Only this node's own links count as new. Links between other clusters merely become known
      // when a route starts to use them.
      const isNew =
        was === undefined &&
        isUp &&
        known_by === 'link' &&
        this.#clock.wall() - this.#startedAt > SETTLING_SECONDS
      if (!isNew && (was === undefined || was.status === status)) continue
      const subjects = [source, target].map((id) => ({ kind: 'cluster', id, text: id }) as const)
      const what = isUp ? 'are linked' : 'lost their link'
      const text = `Clusters ${source} and ${target} ${what}.`
      const type = isUp ? 'clusters_linked' : 'clusters_unlinked'
      this.#note({
        type,
        at: this.#clock.wall(),
        text,
        subjects,
        many: `pairs of clusters ${what}`,
        clusterId: null,
      })
    }
  }

  #noteAcknowledgement({ acknowledged: by, id, nodes: about, subjects, summary }: Problem): void {
    if (by === null || this.#acknowledged.has(id)) return
    this.#acknowledged.add(id)
    if (this.#acknowledged.size > 1_000)
      this.#acknowledged.delete(this.#acknowledged.values().next().value as string)
    // The acknowledgement dates from before this node started.
    if (by.at < this.#startedAt) return
    const clusterId = this.#deps.table.row(about[0] ?? '')?.cluster_id ?? null
    this.#note({
      type: 'problem_acknowledged',
      at: by.at,
      text: `Acknowledged: ${summary}`,
      subjects,
      clusterId,
      actor: by.by,
    })
  }
}
