/**
 * Serves the flows of the queue of events, like a multilevel feedback queue: a new job gets a lower
 * rank each time that the backlog of its flow has doubled. A short flow therefore waits only for
 * the first jobs of a long one. The store orders by rank, so the backlog need not be in memory.
 *
 * No job gets a higher rank than an unfinished one of its order key. A job that was stored
 * without a flow has the rank 0, which is below all levels.
 */
import type { JobRow } from '../../../storage/index.ts'
import type { QueueMessage } from '../../../wire/index.ts'
import { isJob } from '../../front/jobs/job-store.ts'
import { orderKeyIn } from '../../front/key-options.ts'
import type { QueueState } from '../../front/queue-state.ts'

/** The unfinished jobs of a flow or of an order key. */
interface Group {
  readonly name: string
  count: number
  /** The number of those whose rank is not known. */
  unread: number
  rankMin: number
}

interface Entry {
  readonly flow: Group | undefined
  readonly key: Group | undefined
  /** It is undefined for a job from before the start, until its message has been read. */
  readonly rank: number | undefined
}

const FIRST_LEVEL_JOBS = 16
/** Each level has a rank for negative priorities, one for 0, and one for positive priorities. */
const RANKS_PER_LEVEL = 3

export class FlowRanks {
  readonly #state: QueueState
  readonly #entries = new Map<string, Entry>()
  readonly #flows = new Map<string, Group>()
  readonly #keys = new Map<string, Group>()

  constructor(state: QueueState, queued: Iterable<JobRow>) {
    this.#state = state
    for (const { id, key } of queued)
      if (key)
        this.#entries.set(id, { flow: undefined, key: join(this.#keys, key), rank: undefined })
  }

  /** Returns the rank of a message that is about to enter. */
  assign(message: QueueMessage): number {
    const flow = this.#state.flowOf(message)
    const rank = flow === undefined ? message.options.priority : this.#rankIn(flow, message)
    this.note(message, rank)
    return rank
  }

  assigned({ message_id: id }: QueueMessage): number | undefined {
    return this.#entries.get(id)?.rank
  }

  /** Counts a job until {@link forget} is called. */
  note(message: QueueMessage, rank: number): void {
    const [flow, key] = [this.#state.flowOf(message), orderKeyIn(message.options)]
    if (!isJob(message) || (flow ?? key) === undefined) return
    const entry = { flow: join(this.#flows, flow, rank), key: join(this.#keys, key, rank), rank }
    this.forget(message.message_id)
    this.#entries.set(message.message_id, entry)
  }

  forget(id: string): void {
    const entry = this.#entries.get(id)
    if (entry === undefined) return
    this.#entries.delete(id)
    leave(this.#flows, entry.flow, entry)
    leave(this.#keys, entry.key, entry)
  }

  #rankIn(flow: string, { options }: QueueMessage): number {
    const level = Math.clz32((this.#flows.get(flow)?.count ?? 0) / FIRST_LEVEL_JOBS)
    const rank = RANKS_PER_LEVEL * level + Math.sign(options.priority)
    const key = this.#keys.get(orderKeyIn(options) ?? '')
    return key === undefined ? rank : Math.min(key.unread > 0 ? 0 : rank, key.rankMin)
  }
}

function join(groups: Map<string, Group>, name?: string, rank?: number): Group | undefined {
  if (name === undefined) return undefined
  const group = groups.get(name) ?? { name, count: 0, unread: 0, rankMin: Number.POSITIVE_INFINITY }
  groups.set(name, group)
  group.count++
  if (rank === undefined) group.unread++
  else group.rankMin = Math.min(group.rankMin, rank)
  return group
}

function leave(groups: Map<string, Group>, group: Group | undefined, { rank }: Entry): void {
  if (group === undefined) return
  if (rank === undefined) group.unread--
  if (--group.count === 0) groups.delete(group.name)
}
