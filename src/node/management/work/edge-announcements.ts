/** Connects the two halves of the HTTP edges to the other nodes of the fabric. */
import { asServiceName, outsideScopes, withoutSpans } from '../../../core/base/index.ts'
import { REPORT_FUNCTION } from '../../../core/wire/index.ts'
import {
  type EdgeAnnouncement,
  type EdgeIssuers,
  type EdgeQuestion,
  type OwnEdges,
  ticketNameOf,
} from '../../../observe/recording/index.ts'
import { createAsking, type OwnAsking, type RunningFabric } from '../../host/index.ts'

export type EdgeAnswers = {
  httpEdges(question: EdgeQuestion): EdgeAnnouncement | undefined
}

export class EdgeAnnouncements implements EdgeIssuers {
  readonly answers: EdgeAnswers
  readonly #running: RunningFabric
  readonly #asking: OwnAsking<EdgeAnswers>
  #generation = -1
  #nodeIds: ReadonlyMap<string, string> = new Map()

  constructor(running: RunningFabric, own: OwnEdges | undefined) {
    const { fabric, host, nodeId, remote } = running
    const { clusterId } = host.settings
    const queries = { ...host.env, clusterId, catalog: fabric.catalog, callNode: remote.callNode }
    this.#running = running
    // A cached answer may be that of a process which has since been restarted.
    this.#asking = createAsking({ ...queries, onAsked: () => this.#asking.forget() })
    own?.belongTo(nodeId)
    this.answers = {
      httpEdges: (question) => (isQuestion(question) ? own?.announce(question) : undefined),
    }
  }

  find(name: string): string | undefined {
    const { catalog } = this.#running.fabric
    if (this.#generation !== catalog.generation) {
      const others = catalog.functionsNamed(REPORT_FUNCTION).map(({ node_id }) => node_id)
      this.#generation = catalog.generation
      this.#nodeIds = new Map([...others, this.#running.nodeId].map((id) => [ticketNameOf(id), id]))
    }
    return this.#nodeIds.get(name)
  }

  async ask(nodeId: string, edges: readonly number[]): Promise<unknown> {
    const question = { asker: this.#running.nodeId, service: this.#running.host.service, edges }
    if (nodeId === question.asker) return this.answers.httpEdges(question)
    // The question is no part of the request that has set it off.
    return outsideScopes(() => withoutSpans(() => this.#asking.ask(nodeId, 'httpEdges', question)))
  }
}

const NODE_ID_CHARACTERS_MAX = 1_000

function isQuestion(question: unknown): question is EdgeQuestion {
  const { asker, edges, service } = Object(question)
  if (service !== undefined && (typeof service !== 'string' || asServiceName(service) !== service))
    return false
  return typeof asker === 'string' && asker.length <= NODE_ID_CHARACTERS_MAX && Array.isArray(edges)
}
