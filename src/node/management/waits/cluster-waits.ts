/**
 * Takes a live look at the unfinished work of this node's cluster. The first round asks every node
 * for its activities. Each further round asks for the holders that are still unknown, such as a
 * suspended run in the queue of another node.
 */
import { type Env, withTimeLimit } from '../../../core/base/index.ts'
import {
  WANTED_MAX,
  type WaitFacts,
  type WaitQuestion,
  type WaitSources,
  waitFacts,
} from '../../../core/telemetry/index.ts'
import { WaitGraph } from '../../../observe/diagnosis/index.ts'
import { ASKED_AT_ONCE_MAX, type Asking } from '../../host/index.ts'

export type WaitAnswers = {
  /** Another cluster gets no answer, because the facts have the ids of jobs and locks. */
  waits(question: WaitQuestion, askingCluster?: string): Promise<WaitFacts> | undefined
}

interface AskedNode {
  readonly node_id: string
  readonly name: string
}

export interface ClusterWaitsDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly clusterId: string
  readonly self: AskedNode
  readonly sources: WaitSources
  readonly asking: Pick<Asking<WaitAnswers>, 'ask'>
  /** Returns the other nodes of the cluster that can be asked. */
  siblings(): readonly AskedNode[]
}

export interface Look {
  readonly graph: WaitGraph
  readonly asked: number
  readonly answered: number
}

const LOOK_MS_MAX = 4_000
const ROUNDS_MAX = 8

export class ClusterWaits {
  readonly answers: WaitAnswers
  readonly #deps: ClusterWaitsDeps
  /** Readers that ask at the same time share one look. */
  readonly #running = new Map<string, Promise<Look>>()

  constructor(deps: ClusterWaitsDeps) {
    const { clusterId, self, sources } = deps
    this.#deps = deps
    this.answers = {
      waits: (question, cluster) =>
        cluster === clusterId ? sources.read(self.node_id, question) : undefined,
    }
  }

  /**
   * Never rejects, and ends within four seconds.
   * @param wanted Ids to look up even if nothing waits for them.
   */
  look(wanted: readonly string[] = []): Promise<Look> {
    const key = wanted.join('\n')
    const look =
      this.#running.get(key) ?? this.#look(wanted).finally(() => this.#running.delete(key))
    this.#running.set(key, look)
    return look
  }

  async #look(alsoWanted: readonly string[]): Promise<Look> {
    const { env, self } = this.#deps
    const untilMs = env.clock.monotonic() + LOOK_MS_MAX
    const graph = new WaitGraph(env.clock.wall())
    const all = [self, ...this.#deps.siblings()]
    let nodes = await this.#round(graph, all.slice(0, 1 + ASKED_AT_ONCE_MAX), untilMs)
    const answered = nodes.length
    const tried = new Set<string>()
    for (let round = 1; round < ROUNDS_MAX && env.clock.monotonic() < untilMs; round++) {
      const unknown = graph.unknownIds(alsoWanted).filter((id) => !tried.has(id))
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
    const { asking, env, self, sources } = this.#deps
    const ask = async (node: AskedNode): Promise<AskedNode[]> => {
      const question = { wanted, with_shared: node === self }
      const facts = await withTimeLimit(
        env.timers,
        Math.max(0, untilMs - env.clock.monotonic()),
        () =>
          node === self
            ? sources.read(node.node_id, question)
            : asking.ask(node.node_id, 'waits', question),
        () => new Error('the look has run out of time'),
      ).catch(() => undefined)
      if (facts === undefined || waitFacts(facts) !== undefined) return []
      graph.add(node.name, facts)
      return [node]
    }
    return (await Promise.all(nodes.map(ask))).flat()
  }
}
