/**
 * Recognises a node that has crashed and returned at another address, as a container does. Its
 * successor has the same name and cluster, and appeared after the crash. Replicas may share a name,
 * so each node succeeds at most one other.
 */
import { type Cancel, type Clock, copiedText } from '../../../core/base/index.ts'
import { type PeerFacts, reportIn } from '../../../core/telemetry/index.ts'
import { type FunctionEntry, REPORT_FUNCTION } from '../../../core/wire/index.ts'
import type { Fabric } from './fabric.ts'

type Replacement = NonNullable<PeerFacts['replaced']>

/** Times are in Unix seconds. */
interface NamedNode {
  readonly id: string
  readonly name: string
  readonly cluster: string
  readonly appearedAt: number
  /** Set while the node is missed. */
  missedAt: number | undefined
}

/** If there are more, the node that appeared first is dropped. */
const NODES_MAX = 5_000
/** A node whose link stays open has been silent for up to this long when it is suspected. */
const NOTICED_SECONDS = 5
/** Kubernetes waits up to five minutes before it restarts a process that keeps crashing. */
const SUCCESSION_SECONDS_MAX = 330

export class ReplacedNodes {
  readonly #clock: Clock
  readonly #fabric: Fabric
  /** The nodes that have a name, in the order of their appearance. */
  readonly #nodes = new Map<string, NamedNode>()
  readonly #stops: readonly Cancel[]

  constructor(clock: Clock, fabric: Fabric) {
    this.#clock = clock
    this.#fabric = fabric
    this.#stops = [
      fabric.catalog.observe(({ delta }) => {
        for (const entry of delta.functions)
          if (entry.identity.name === REPORT_FUNCTION) this.#appeared(entry)
      }),
      fabric.peers.events.observe(({ node_url: id, timestamp, type }) =>
        this.#missed(id, type === 'connection_lost' ? timestamp : undefined),
      ),
      fabric.membership.observe(({ event: { node_id: id }, state }) => {
        const silentSeconds = fabric.peers.sender.isConnected(id) ? NOTICED_SECONDS : 0
        if (state === 'left') this.#nodes.delete(id)
        else if (state === 'alive') this.#missed(id, undefined)
        else this.#missed(id, clock.wall() - silentSeconds)
      }),
    ]
  }

  /** Returns the successors of the dead nodes, by the id of the dead node. */
  read(): ReadonlyMap<string, Replacement> {
    const { membership } = this.#fabric
    const replaced = new Map<string, Replacement>()
    /** The dead nodes that have no successor yet, by name. */
    const vacant = new Map<string, NamedNode[]>()
    for (const node of this.#nodes.values()) {
      const { appearedAt: at, cluster, id, name } = node
      const dead = vacant.get(name) ?? []
      const index = dead.findLastIndex(
        ({ cluster: own, missedAt = at }) =>
          own === cluster && missedAt <= at && at - missedAt <= SUCCESSION_SECONDS_MAX,
      )
      const [before] = index < 0 ? [] : dead.splice(index, 1)
      if (before !== undefined) replaced.set(before.id, { name, by: id, at })
      if (node.missedAt === undefined) continue
      // A dead node that failure detection has forgotten still keeps its successor.
      if (membership.stateOf(id) !== 'alive') vacant.set(name, [...dead, node])
    }
    return replaced
  }

  close(): void {
    for (const stop of this.#stops) stop()
  }

  #appeared({ cluster_id, node_id, tags }: FunctionEntry): void {
    if (this.#nodes.has(node_id)) return
    const { name } = reportIn(tags)
    if (name === undefined) return
    const id = copiedText(node_id)
    this.#nodes.set(id, {
      id,
      name: copiedText(name),
      cluster: copiedText(cluster_id),
      appearedAt: this.#clock.wall(),
      missedAt: undefined,
    })
    if (this.#nodes.size > NODES_MAX) this.#nodes.delete(this.#nodes.keys().next().value as string)
  }

  #missed(id: string, at: number | undefined): void {
    const node = this.#nodes.get(id)
    if (node !== undefined) node.missedAt = at === undefined ? undefined : (node.missedAt ?? at)
  }
}
