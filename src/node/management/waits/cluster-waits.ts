/**
 * Takes a live look at the unfinished work of this node's cluster. The first round asks every node
 * for its activities. Each further round asks for the holders that are still unknown, such as a
 * suspended run in the queue of another node.
 */
import { withTimeLimit } from '../../../core/base/index.ts'
import {
  WANTED_MAX,
  type WaitFacts,
  type WaitQuestion,
  waitFacts,
} from '../../../core/telemetry/index.ts'
import type { NodeRow } from '../../../core/wire/index.ts'
import { WaitGraph } from '../../../observe/diagnosis/index.ts'
import {
  ASKED_AT_ONCE_MAX,
  type Asking,
  nodeProblem,
  type RunningFabric,
} from '../../host/index.ts'

export type WaitAnswers = {
  /** Another cluster gets no answer, because the facts have the ids of jobs and locks. */
  waits(question: WaitQuestion, askingCluster?: string): Promise<WaitFacts> | undefined
}

interface AskedNode {
  readonly node_id: string
  readonly name: string
}

export interface ClusterWaitsDeps {
  /** The name of this node. */
  readonly name: string
  readonly asking: Pick<Asking<WaitAnswers>, 'ask'>
  /** Returns the other nodes that can be asked. */
  others(): readonly NodeRow[]
}

export interface Look {
  readonly graph: WaitGraph
  readonly asked: number
  readonly answered: number
}

const LOOK_MS_MAX = 4_000
const ROUNDS_MAX = 12

export class ClusterWaits {
  readonly answers: WaitAnswers
  readonly #deps: ClusterWaitsDeps
  readonly #fabric: RunningFabric['fabric']
  readonly #host: RunningFabric['host']
  readonly #self: AskedNode

  constructor({ fabric, host, nodeId }: RunningFabric, deps: ClusterWaitsDeps) {
    this.#deps = deps
    this.#fabric = fabric
    this.#host = host
    this.#self = { node_id: nodeId, name: deps.name }
    this.answers = {
      waits: (question, cluster) =>
        cluster === host.settings.clusterId ? host.work.waits.read(nodeId, question) : undefined,
    }
  }

  /**
   * Ends within four seconds, with the answers that have arrived by then.
   * @param wantedIn Returns the ids that the caller still needs to have looked up.
   */
  async look(wantedIn: (graph: WaitGraph) => readonly string[]): Promise<Look> {
    const { env, settings } = this.#host
    const untilMs = env.clock.monotonic() + LOOK_MS_MAX
    const graph = new WaitGraph(env.clock.wall())
    const siblings = this.#deps.others().filter((one) => one.cluster_id === settings.clusterId)
    const all = [this.#self, ...siblings]
    // A node that has just been lost is still listed, and asking it could take half of the time.
    const reachable = all.filter(
      (one) => one === this.#self || nodeProblem(this.#fabric, one.node_id) === undefined,
    )
    let nodes = await this.#round(graph, reachable.slice(0, 1 + ASKED_AT_ONCE_MAX), untilMs)
    const answered = nodes.length
    const tried = new Set<string>()
    for (let round = 1; round < ROUNDS_MAX && env.clock.monotonic() < untilMs; round++) {
      const unknown = [...new Set(wantedIn(graph))].filter((id) => !tried.has(id))
      const wanted = unknown.slice(0, WANTED_MAX)
      if (wanted.length === 0) break
      for (const id of wanted) tried.add(id)
      nodes = await this.#round(graph, nodes, untilMs, wanted)
    }
    graph.isPartial ||= nodes.length < all.length
    return { graph, asked: all.length, answered }
  }

  /** Returns the nodes that have answered. The others are not waited for a second time. */
  async #round(
    graph: WaitGraph,
    nodes: readonly AskedNode[],
    untilMs: number,
    wanted?: readonly string[],
  ): Promise<AskedNode[]> {
    const { env, work } = this.#host
    const ask = async (node: AskedNode): Promise<AskedNode[]> => {
      const question = { wanted, with_shared: node === this.#self }
      const facts = await withTimeLimit(
        env.timers,
        Math.max(0, untilMs - env.clock.monotonic()),
        () =>
          node === this.#self
            ? work.waits.read(node.node_id, question)
            : this.#deps.asking.ask(node.node_id, 'waits', question),
        () => new Error('the look has run out of time'),
      ).catch(() => undefined)
      if (facts === undefined || waitFacts(facts) !== undefined) return []
      graph.add(node.name, facts)
      return [node]
    }
    return (await Promise.all(nodes.map(ask))).flat()
  }
}
