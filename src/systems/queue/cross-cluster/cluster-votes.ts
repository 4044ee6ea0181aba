/** What this cluster answers when another one asks whether a message may come to a queue here. */

import { copiedText } from '../../../base/index.ts'
import {
  errorLine,
  type QueueConsensusRequest,
  type QueueMessageGuarantee,
  queueRefusal,
} from '../../../wire/index.ts'
import type { FabricHost } from '../../contract/index.ts'
import { andThen } from '../core/and-then.ts'
import type { Queues } from '../local/queues.ts'
import type { VoteHistory } from './vote-history.ts'

/** Asks a program whether this node agrees. Answers why not; undefined: it agrees. */
export type VoteDecider = (question: ClusterQuestion) => string | undefined

export interface ClusterQuestion {
  readonly queue: string
  readonly topic: string
  /** Where the message comes from. */
  readonly cluster: string
  readonly guarantee: QueueMessageGuarantee
}

const REASON_CHARACTERS_MAX = 200

export class ClusterVotes {
  readonly #queues: () => Queues | undefined
  readonly #fabric: Pick<FabricHost, 'refusalOf'>
  readonly #given: VoteHistory
  /** Programs that are asked. */
  readonly #deciders = new Set<VoteDecider>()
  readonly counts = { votes_yes: 0, votes_no: 0 }

  constructor(
    queues: () => Queues | undefined,
    fabric: Pick<FabricHost, 'refusalOf'>,
    given: VoteHistory,
  ) {
    this.#queues = queues
    this.#fabric = fabric
    this.#given = given
  }

  /**
   * Votes on a message of another cluster: the same each time that a question is asked.
   * @returns why not; undefined: yes. A promise where votes are stored, which rejects with
   *   StorageError: there is no answer then, for the next one might be another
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
   * Whether a message may come to a queue here.
   * @returns why not; undefined: it may
   */
  refusal(question: ClusterQuestion): string | undefined {
    const queue = this.#queues()?.get(question.queue)
    if (queue === undefined) return queueRefusal('queue_not_found', question.queue).text
    const { guarantee } = question
    if (queue.shared !== undefined && (guarantee === 'broadcast' || guarantee === 'quorum')) {
      return `Queue ${question.queue} is in PostgreSQL, and gives no ${guarantee}`
    }
    if (queue.statistics().current_queue_size >= queue.config.max_size)
      return queueRefusal('queue_full').text
    for (const decide of this.#deciders) {
      const why = asked(decide, question)
      if (why !== undefined) return why.slice(0, REASON_CHARACTERS_MAX)
    }
    return undefined
  }

  /** @returns how to stop asking */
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
    if (before === 'no') return why ?? 'it has said no before'
    this.counts[why === undefined ? 'votes_yes' : 'votes_no']++
    const stored = this.#given.add(key, why === undefined ? 'yes' : 'no')
    return andThen<void, string | undefined>(stored, () => why)
  }
}

/** A program that throws does not agree. */
function asked(decide: VoteDecider, question: ClusterQuestion): string | undefined {
  try {
    return decide(question)
  } catch (error) {
    return errorLine(error)
  }
}
