/** Decides this cluster's vote when another cluster asks to send a message to one of its queues. */

import type { FabricHost } from '../../../../cluster/contract/index.ts'
import { copiedText } from '../../../../core/base/index.ts'
import { errorLine, queueRefusal } from '../../../../core/wire/index.ts'
import type { QueueConsensusRequest, QueueMessageGuarantee } from '../../../wire/index.ts'
import { andThen } from '../../front/and-then.ts'
import type { QueueRegistry } from '../../registry/queue-registry.ts'
import type { VoteHistory } from './vote-history.ts'

/**
 * An application callback that decides whether this node accepts a message. It returns the reason
 * for refusing, or undefined to agree.
 */
export type VoteDecider = (question: ClusterQuestion) => string | undefined

export interface ClusterQuestion {
  readonly queue: string
  readonly topic: string
  /** The cluster that wants to send the message. */
  readonly cluster: string
  readonly guarantee: QueueMessageGuarantee
}

const REASON_CHARACTERS_MAX = 200

export class ClusterVotes {
  readonly #queues: () => QueueRegistry | undefined
  readonly #fabric: Pick<FabricHost, 'refusalOf'>
  readonly #given: VoteHistory
  /** The application callbacks that take part in each vote. */
  readonly #deciders = new Set<VoteDecider>()
  readonly counts = { votes_yes: 0, votes_no: 0 }

  constructor(
    queues: () => QueueRegistry | undefined,
    fabric: Pick<FabricHost, 'refusalOf'>,
    given: VoteHistory,
  ) {
    this.#queues = queues
    this.#fabric = fabric
    this.#given = given
  }

  /**
   * Votes on a message from another cluster. A repeated request always gets the same vote.
   * @returns The reason for voting no, or undefined for yes. If votes are stored, the result is a
   *   promise, which may reject with `StorageError`. No vote is sent in that case, because a later
   *   one might contradict it.
   */
  answer(
    question: QueueConsensusRequest,
    cluster: string | null,
  ): string | undefined | Promise<string | undefined> {
    return andThen<void, string | undefined>(this.#given.load(), () =>
      this.#vote(question, cluster),
    )
  }

  /**
   * Checks whether a queue on this node would accept the message.
   * @returns The reason for refusing, or undefined if it would be accepted.
   */
  refusal(question: ClusterQuestion): string | undefined {
    const queue = this.#queues()?.get(question.queue)
    if (queue === undefined) return queueRefusal('queue_not_found', question.queue).text
    const { guarantee } = question
    if (queue.shared !== undefined && (guarantee === 'broadcast' || guarantee === 'quorum')) {
      return `Queue ${question.queue} is in PostgreSQL, which does not support ${guarantee} delivery`
    }
    if (queue.statistics().current_queue_size >= queue.config.max_size)
      return queueRefusal('queue_full').text
    for (const decide of this.#deciders) {
      const why = runDecider(decide, question)
      if (why !== undefined) return why.slice(0, REASON_CHARACTERS_MAX)
    }
    return undefined
  }

  /** @returns A function that removes the callback. */
  decideWith(decide: VoteDecider): () => void {
    this.#deciders.add(decide)
    return () => this.#deciders.delete(decide)
  }

  #vote(
    { consensus_id, delivery_guarantee: guarantee, queue_name, topic }: QueueConsensusRequest,
    cluster: string | null,
  ): string | undefined | Promise<string | undefined> {
    const key = copiedText(`${cluster}\n${consensus_id}`)
    const before = this.#given.of(key)
    if (before === 'yes') return undefined
    const barred = this.#fabric.refusalOf(cluster, 'queue_send')
    const why =
      barred === undefined
        ? this.refusal({ queue: queue_name, topic, cluster: cluster ?? '', guarantee })
        : `its rules refuse queue_send: ${barred}`
    if (before === 'no') return why ?? 'it has already voted no'
    this.counts[why === undefined ? 'votes_yes' : 'votes_no']++
    const stored = this.#given.add(key, why === undefined ? 'yes' : 'no')
    return andThen<void, string | undefined>(stored, () => why)
  }
}

/** Calls an application's decider. An exception counts as a refusal. */
function runDecider(decide: VoteDecider, question: ClusterQuestion): string | undefined {
  try {
    return decide(question)
  } catch (error) {
    return errorLine(error)
  }
}
