/** Exchanges vote requests and votes with other clusters, as fabric messages. */
import { createHash } from 'node:crypto'
import type { SystemMessage } from '../../../../cluster/fabric/index.ts'
import { isThenable, type LogScope } from '../../../../core/base/index.ts'
import {
  canonicalJson,
  errorLine,
  type FabricMessage,
  type FabricScan,
  namesAddressee,
  RawJson,
} from '../../../../core/wire/index.ts'
import {
  type QueueConsensusRequest,
  type QueueConsensusVote,
  votePayloads,
} from '../../../wire/index.ts'
import { andThen } from '../../front/and-then.ts'
import { makerOf } from '../maker.ts'
import type { QueueContext, QueueDirectory } from '../queue-directory.ts'
import type { ClusterVotes } from './cluster-votes.ts'
import { VOTE_TOPICS } from './constants.ts'

/** The maximum length of a vote's payload, which contains only a queue name and yes or no. */
const ANSWER_CHARACTERS_MAX = 4_000

export class VoteExchange {
  readonly #context: QueueContext
  readonly #log: LogScope
  readonly #directory: QueueDirectory
  readonly #votes: ClusterVotes
  /**
   * Called with the vote of another cluster.
   * @returns False if no dispatch on this node is waiting for it.
   */
  readonly #voted: (vote: QueueConsensusVote) => boolean
  /**
   * The number of ignored messages, such as votes cast on behalf of another cluster and votes that
   * no dispatch is waiting for.
   */
  ignored = 0

  constructor(
    context: QueueContext,
    log: LogScope,
    directory: QueueDirectory,
    votes: ClusterVotes,
    voted: (vote: QueueConsensusVote) => boolean,
  ) {
    this.#context = context
    this.#log = log
    this.#directory = directory
    this.#votes = votes
    this.#voted = voted
  }

  /**
   * Sends a vote request.
   * @param node The node to ask in the target cluster, or undefined for any node.
   * @returns Whether the request was sent.
   */
  ask(question: QueueConsensusRequest, node: string | undefined): boolean {
    const to = { cluster: question.target_cluster, node }
    return this.#context.fabric.router.send(messageOf('request', question), to) !== undefined
  }

  receive(from: string, message: FabricMessage, scan: FabricScan | undefined): void {
    const { clusterId, fabric } = this.#context
    const payload = fabric.router.read(message, votePayloads)
    if (payload === undefined) return
    if (payload.kind === 'queue_consensus_request') {
      if (payload.target_cluster === clusterId) this.#asked(from, message, payload, scan)
      else this.#ignore(from, message, 'it is for another cluster')
      return
    }
    if (payload.response_payload.text.length > ANSWER_CHARACTERS_MAX)
      this.#ignore(from, message, 'its response_payload is too long')
    else if (payload.voter_cluster !== message.headers.source_cluster)
      this.#ignore(from, message, 'a cluster votes for itself only')
    else if (!this.#voted(payload) && !this.#passToMaker(from, message, payload, scan))
      this.#ignore(from, message, 'no send is waiting for it')
  }

  #asked(
    from: string,
    message: FabricMessage,
    question: QueueConsensusRequest,
    scan: FabricScan | undefined,
  ): void {
    const { clusterId, fabric, queues } = this.#context
    const { routing_path, source_cluster } = message.headers
    const { queue_name: queue } = question
    const node =
      queues?.get(queue) === undefined
        ? this.#directory.otherNodeWith(queue, routing_path)
        : undefined
    const isPassedOn =
      node !== undefined && fabric.router.passOn(from, message, scan, { cluster: clusterId, node })
    if (isPassedOn) return
    const answered = andThen<string | undefined, void>(
      this.#votes.answer(question, source_cluster),
      (reason) => this.#answer(from, message, question, reason),
    )
    // If the vote cannot be stored, the other cluster gets no answer and asks again.
    if (isThenable(answered))
      answered.then(undefined, (error: unknown) =>
        this.#log.warn(
          `this node did not vote, because the vote could not be stored: ${errorLine(error)}`,
        ),
      )
  }

  #answer(
    from: string,
    { headers }: FabricMessage,
    question: QueueConsensusRequest,
    reason: string | undefined,
  ): void {
    const { clusterId, env, fabric } = this.#context
    const { routing_path, source_cluster } = headers
    const vote = reason === undefined
    if (this.#log.debugOn)
      this.#log.debug(
        `vote=${vote ? 'yes' : `no reason=${reason}`} queue=${question.queue_name} cluster=${source_cluster} id=${question.consensus_id}`,
      )
    const ballot: QueueConsensusVote = {
      kind: 'queue_consensus_vote',
      consensus_id: question.consensus_id,
      voter_cluster: clusterId,
      vote,
      response_payload: new RawJson(JSON.stringify({ queue: question.queue_name, vote })),
      timestamp: env.clock.wall(),
      ...(reason !== undefined && { reason }),
    }
    const to = { cluster: source_cluster ?? question.source_cluster, node: routing_path[0] ?? from }
    fabric.router.send(messageOf('vote', ballot), to, from)
  }

  /**
   * Forwards a vote to the node that requested it. This is needed because the Python implementation
   * addresses its vote to the cluster, not to that node.
   * @returns False if the request did not come from another node.
   */
  #passToMaker(
    from: string,
    message: FabricMessage,
    { consensus_id }: QueueConsensusVote,
    scan: FabricScan | undefined,
  ): boolean {
    const { catalog, clusterId, fabric } = this.#context
    const maker = makerOf(consensus_id)
    if (maker === undefined || maker === fabric.nodeId || namesAddressee(message.headers))
      return false
    return (
      catalog.node(maker) !== undefined &&
      fabric.router.passOn(from, message, scan, { cluster: clusterId, node: maker })
    )
  }

  #ignore(from: string, message: FabricMessage, reason: string): void {
    this.ignored++
    if (this.#log.debugOn)
      this.#log.debug(`message ignored from=${from} id=${message.message_id} reason=${reason}`)
  }
}

function messageOf(
  topic: 'request' | 'vote',
  payload: QueueConsensusRequest | QueueConsensusVote,
): SystemMessage {
  return {
    id: payload.consensus_id,
    topic: `${VOTE_TOPICS}${topic}`,
    type: 'control',
    payload: votePayloads.encode(payload),
  }
}

/** Returns a digest of a JSON value that does not depend on its formatting. */
export function digestOf(json: RawJson): string {
  return createHash('sha256').update(canonicalJson(json)).digest('hex')
}
