/** Resolves the target of an action and finds the nodes that hold it. */

import { nearestName } from '../../../core/telemetry/index.ts'
import type { NodeRow } from '../../../core/wire/index.ts'
import type { Asking, Fabric } from '../../host/index.ts'
import { resolveNode } from '../nodes/find-node.ts'
import type { NodeTable } from '../nodes/node-table.ts'
import type { ActionTable, ListedAction } from './action-table.ts'
import { type ActionOrder, type Refused, refused, whatOf } from './order.ts'

export type Target = Pick<ActionOrder, 'cluster_id' | 'name' | 'target'>

/**
 * The queries between nodes for locating a target. This is a type and not an interface, because its
 * members are looked up by query name.
 */
export type TargetAnswers = {
  /** See {@link ActionSubject.partOf}. */
  partOf(question: { readonly subject: string; readonly name: string }): string | undefined
}

export interface ActionTargetsDeps {
  readonly nodeId: string
  readonly clusterId: string
  readonly fabric: Pick<Fabric, 'catalog'>
  readonly nodes: Pick<NodeTable, 'row' | 'rows'>
  readonly actions: ActionTable
  readonly asking: Asking<TargetAnswers>
}

export class ActionTargets {
  readonly answers: TargetAnswers
  readonly #deps: ActionTargetsDeps

  constructor(deps: ActionTargetsDeps) {
    this.#deps = deps
    this.answers = { partOf: ({ name, subject }) => this.#partHere(subject, name) }
  }

  /**
   * @param asked `CLUSTER/NAME`, or only the name for this cluster. For a node, its name or URL.
   * @throws {RequestRefusal} If several nodes have the name.
   */
  resolve(subject: string, asked: string): Target {
    const { actions, clusterId, nodes } = this.#deps
    if (subject === 'node') {
      const target = resolveNode(nodes, asked) ?? asked
      const row = nodes.row(target)
      return { target, name: row?.name ?? target, cluster_id: row?.cluster_id ?? null }
    }
    if (actions.all.some(({ definition: one }) => one.subject === subject && one.isShared))
      return { target: asked, name: asked, cluster_id: null }
    const slash = asked.indexOf('/')
    const cluster = asked.slice(0, Math.max(0, slash))
    const isNamed =
      cluster === clusterId || nodes.rows().some(({ cluster_id }) => cluster_id === cluster)
    const name = isNamed ? asked.slice(slash + 1) : asked
    const cluster_id = isNamed ? cluster : clusterId
    return { target: `${cluster_id}/${name}`, name, cluster_id }
  }

  /** Returns the nodes that execute an order, one for each separate target with that name. */
  async nodesFor(order: ActionOrder, action: ListedAction): Promise<readonly string[] | Refused> {
    const { nodes, nodeId } = this.#deps
    if (order.subject === 'node') {
      const row = nodes.row(order.target)
      if (row === undefined) return this.#unknownNode(order)
      if (action.definition.isShared) return [nodeId]
      return row.status === 'unavailable'
        ? refused(
            409,
            'it is not running, or is unreachable. Check its process and its log on its machine',
          )
        : [order.target]
    }
    if (action.definition.isShared) return [nodeId]
    const announced = this.#announced(order, action)
    const parts = await this.#parts(order, action, announced)
    if (parts.size > 0) return [...parts.values()]
    const away = announced.find((id) => id !== nodeId)
    return away === undefined
      ? this.#notFound(order)
      : refused(
          409,
          `${whatOf(order)} is on ${this.nameOf(away)}, which cannot be asked: it does not answer`,
        )
  }

  nameOf(nodeId: string): string {
    return this.#deps.nodes.row(nodeId)?.name ?? nodeId
  }

  /**
   * Returns one node for each separate instance of the target, keyed by the instance's identity.
   * This node comes first.
   */
  async #parts(
    order: ActionOrder,
    action: ListedAction,
    announced: readonly string[],
  ): Promise<ReadonlyMap<string, string>> {
    const { asking, clusterId, nodeId } = this.#deps
    const { cluster_id: cluster, name, subject } = order
    const parts = new Map<string, string>()
    const own = cluster === clusterId ? this.#partHere(subject, name) : undefined
    if (own !== undefined) parts.set(own, nodeId)
    if (own !== undefined && action.subject === undefined) return parts
    const asked = announced.length > 0 ? announced : this.#ableNodes(order, action)
    const others = asked.filter((id) => id !== nodeId)
    for (const { answer, nodeId: id } of await asking.askAll(others, 'partOf', { subject, name }))
      if (!parts.has(answer)) parts.set(answer, id)
    return parts
  }

  #partHere(subject: string, name: string): string | undefined {
    const { actions, nodeId } = this.#deps
    const action = actions.all.find(({ definition }) => definition.subject === subject)
    const api = action?.source.api()
    if (action === undefined || api === undefined) return undefined
    return action.subject === undefined ? subject : action.subject.partOf(api, name, nodeId)
  }

  #announced({ cluster_id, name }: ActionOrder, { subject }: ListedAction): readonly string[] {
    return subject?.announcedBy?.(this.#deps.fabric.catalog, cluster_id ?? '', name) ?? []
  }

  /** Returns the nodes that may hold the target without announcing it, such as a drained node. */
  #ableNodes({ cluster_id: cluster }: ActionOrder, { source }: ListedAction): readonly string[] {
    const { asking, fabric, nodes } = this.#deps
    const { capability } = source
    const able = new Set(
      fabric.catalog
        .nodes(capability === undefined ? {} : { capabilities: [capability] })
        .map(({ node_id }) => node_id),
    )
    const askable = asking.askableNodes()
    const isAble = ({ cluster_id, node_id, status }: NodeRow): boolean =>
      cluster_id === cluster &&
      status !== 'unavailable' &&
      able.has(node_id) &&
      askable.has(node_id)
    return nodes
      .rows()
      .filter(isAble)
      .map(({ node_id }) => node_id)
  }

  #unknownNode({ name }: ActionOrder): Refused {
    const known = this.#deps.nodes.rows().map((row) => row.name)
    const near = nearestName(name, known)
    const advice = near === undefined ? 'mpreg top lists all nodes' : `Did you mean ${near}?`
    return refused(404, `no such node is known here. It may have left. ${advice}`, {
      suggestions: near === undefined ? [] : [near],
    })
  }

  #notFound(order: ActionOrder): Refused {
    const known = new Set(this.#deps.nodes.rows().map(({ cluster_id }) => cluster_id))
    const others = [...known].filter((id) => id !== order.cluster_id)
    const elsewhere =
      others.length === 0 ? '' : `; for one of another cluster, write ${others[0]}/${order.name}`
    return refused(404, `cluster ${order.cluster_id} has no ${whatOf(order)}${elsewhere}`)
  }
}
