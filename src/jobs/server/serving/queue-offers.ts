/** Announces a node's queues, so that other nodes can send to them and list them. */

import type { FabricHost, SystemHost, Unfinished } from '../../../cluster/contract/index.ts'
import { normalizeScope, type QueueHealth } from '../../../core/wire/index.ts'
import { QUEUE_MESSAGE_GUARANTEES } from '../../wire/index.ts'
import { announcedConfig } from '../front/config.ts'
import type { Queue } from '../front/queue.ts'
import {
  type AnnouncedCounts,
  countsOf,
  countsText,
  differMuch,
} from '../remote/announced-counts.ts'
import { troubleOf } from '../remote/announced-faults.ts'
import { routesText } from '../remote/announced-routes.ts'
import type { MergeClaims } from '../remote/merging/claims.ts'
import type { QueueApi } from './queue-api.ts'

const POSTGRES_GUARANTEES = ['fire_and_forget', 'at_least_once'] as const
const DEGRADED_SHARE = 0.8
/** A queue's counts are announced at most once in this many reviews, which are 5 s apart. */
const REVIEWS_PER_COUNT = 3

export class QueueOffers {
  readonly #queues: Pick<QueueApi, 'faultsOf' | 'list' | 'registry'>
  readonly #claims: MergeClaims | undefined
  /** The announced fault of each queue. */
  readonly #troubles = new Map<string, string | undefined>()
  /** The announced counts of each durable queue, and the number of reviews since. */
  readonly #counts = new Map<string, { readonly counts: AnnouncedCounts; reviews: number }>()
  readonly #labels: { readonly scope: ReturnType<typeof normalizeScope>; readonly tags: string[] }
  /** Undefined until the node has started. */
  #announcer: FabricHost['announcer'] | undefined
  /** Whether the node is being taken out of service. */
  #isOut = false

  constructor(
    { nodeScope, nodeTags }: SystemHost['settings'],
    queues: Pick<QueueApi, 'faultsOf' | 'list' | 'registry'>,
    claims: MergeClaims | undefined,
  ) {
    this.#queues = queues
    this.#claims = claims
    this.#labels = { scope: normalizeScope(nodeScope), tags: [...nodeTags].sort() }
  }

  /** Sets the announcer for queues that are created from now on. */
  connect(announcer: FabricHost['announcer']): void {
    this.#announcer = announcer
  }

  /**
   * Lists the offers. A node that is out of service keeps offering its local queues, because their
   * messages must be acknowledged here and no other node could take them over.
   */
  list() {
    return this.#all
      .filter((queue) => !this.#isOut || queue.shared === undefined)
      .map((queue) => this.#offerOf(queue))
  }

  announce(queue: Queue): void {
    this.#announcer?.offer('queues', this.#offerOf(queue))
  }

  /**
   * Announces a queue again if its fault has changed, or if its counts have changed significantly.
   */
  review(queue: Queue): void {
    const trouble = troubleOf(queue, this.#queues.faultsOf(queue))
    if (!this.#recount(queue) && trouble === this.#troubles.get(queue.name)) return
    this.#troubles.set(queue.name, trouble)
    this.announce(queue)
  }

  /** Returns whether the queue has new counts to announce. */
  #recount(queue: Queue): boolean {
    if (this.#claims?.announced(queue.name).stored === undefined) return false
    const known = this.#counts.get(queue.name)
    if (known !== undefined && ++known.reviews < REVIEWS_PER_COUNT) return false
    const counts = countsOf(queue)
    if (!differMuch(known?.counts, counts)) return false
    this.#counts.set(queue.name, { counts, reviews: 0 })
    return true
  }

  created(queue: Queue): void {
    if (this.#isOut) queue.hold(true)
    this.#claims?.noteMade(queue.name)
    this.announce(queue)
  }

  withdraw(queue: Queue): void {
    this.#announcer?.withdraw('queues', this.#offerOf(queue))
    this.#troubles.delete(queue.name)
    this.#counts.delete(queue.name)
  }

  /** Takes the node's queues out of service, or returns them to service. */
  takeOut(isOut: boolean): void {
    this.#isOut = isOut
    for (const queue of this.#all) queue.hold(isOut)
  }

  /** Lists the work that must finish before the node can stop without loss. */
  unfinished(): Unfinished[] {
    return this.#all.flatMap(({ name, unfinished: { delivered, unsaved } }) =>
      [
        { what: `unacknowledged deliveries of queue ${name}`, count: delivered },
        { what: `messages of queue ${name}, which is in memory only`, count: unsaved },
      ].filter(({ count }) => count > 0),
    )
  }

  get #all(): readonly Queue[] {
    return this.#queues.list()
  }

  #offerOf(queue: Queue) {
    const trouble = this.#troubles.get(queue.name)
    const counts = this.#counts.get(queue.name)?.counts
    const patterns = this.#queues.registry.routes.of(queue.name).map(({ pattern }) => pattern)
    return {
      queue_name: queue.name,
      delivery_guarantees:
        queue.shared === undefined ? QUEUE_MESSAGE_GUARANTEES : POSTGRES_GUARANTEES,
      // If another node also has a queue with this name, senders then prefer that one.
      health: this.#isOut ? ('degraded' as const) : healthOf(queue),
      current_subscribers: queue.subscriptionCount,
      metadata: {
        ...announcedConfig(queue.config),
        ...(queue.shared && { shared_id: queue.shared.id }),
        ...this.#claims?.announced(queue.name),
        ...(patterns.length > 0 && { routes: routesText(patterns) }),
        ...(trouble !== undefined && { trouble }),
        ...(counts !== undefined && { counts: countsText(counts) }),
      },
      ...this.#labels,
    }
  }
}

/** Rates a queue by how full it is, so that senders prefer a queue that has room. */
function healthOf(queue: Queue): QueueHealth {
  const share = queue.statistics().current_queue_size / queue.config.max_size
  if (share >= 1) return 'unavailable'
  return share >= DEGRADED_SHARE ? 'degraded' : 'healthy'
}
