/**
 * Confirms a publication only when every queue that its topic is routed to has it. The queues of
 * this node answer directly. If other nodes have such queues, the publication asks for receipts,
 * and each node with queues that gets a copy sends one to the publishing node.
 */
import type {
  FabricHost,
  PublicationKeeper,
  PublicationOutcome,
} from '../../../cluster/contract/index.ts'
import { type Cancel, type Env, isThenable } from '../../../core/base/index.ts'
import type { PublicationOrigin } from '../../../core/pubsub/index.ts'
import {
  type FabricMessage,
  type Message,
  type QueueRefusal,
  queueRefusal,
  readQueueRefusal,
} from '../../../core/wire/index.ts'
import { receiptPayloads } from '../../wire/index.ts'
import { publicationKey } from '../registry/publication-key.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import type { RouteOutcome } from '../registry/topic-routes.ts'
import type { RouteReports } from './route-reports.ts'

export interface RoutedPublicationsDeps {
  readonly env: Pick<Env, 'random' | 'timers'>
  readonly fabric: Pick<FabricHost, 'nodeId' | 'router'>
  readonly reports: RouteReports
  /** Returns undefined while the node's queues are off. */
  queues(): QueueRegistry | undefined
}

interface OpenPublication {
  readonly topic: string
  /** The queues that have not confirmed yet, each with the nodes that may still do so. */
  readonly queues: Set<{ readonly name: string; readonly nodes: Set<string> }>
  readonly outcome: PromiseWithResolvers<QueueRefusal | undefined>
  readonly cancelTimer: Cancel
}

export const RECEIPT_TOPIC = 'mpreg.queue.receipt'
/** A client waits ten seconds for its acknowledgement, and should still learn the reason. */
const RECEIPT_MS = 8_000
const AWAITED_MAX = 100_000

const UNREACHABLE = readQueueRefusal('its node cannot be reached')
const UNANSWERED = readQueueRefusal('its node has not answered in time, and may have the message')
const UNSTORED = readQueueRefusal('its storage has not answered in time, and may have the message')
const UNROUTED = readQueueRefusal('its route has just ended')
const OVERLOADED = readQueueRefusal(`${AWAITED_MAX} publications already wait for other nodes`)

export class RoutedPublications implements PublicationKeeper {
  readonly #deps: RoutedPublicationsDeps
  /** The publications that wait for receipts, by their key. */
  readonly #awaited = new Map<string, OpenPublication>()

  constructor(deps: RoutedPublicationsDeps) {
    this.#deps = deps
  }

  learning(): Promise<boolean> | undefined {
    return this.#deps.reports.learning()
  }

  isRouted(topic: string): boolean {
    return this.#deps.reports.routes.queuesOf(topic).length > 0
  }

  expectReceipts(message: Message): PublicationOutcome | undefined {
    const { fabric, queues, reports } = this.#deps
    const routed = reports.routes.queuesOf(message.topic)
    if (routed.length === 0) return undefined
    const own = queues()?.isClosed === false ? queues() : undefined
    // A drained node fills a queue in PostgreSQL without announcing it.
    const elsewhere = routed.filter(
      ({ isForeign, name, nodes }) =>
        !(own && nodes.includes(fabric.nodeId)) &&
        (isForeign || own?.get(name)?.shared === undefined || own.routes.of(name).length === 0),
    )
    const [first] = elsewhere
    if (first === undefined) return undefined
    for (const { name, nodes } of elsewhere) {
      if (nodes.some((node) => node !== fabric.nodeId)) continue
      const why = nodes.length === 0 ? UNREACHABLE : queueRefusal('node_stopping')
      return Promise.resolve(refusal(message.topic, name, why))
    }
    if (this.#awaited.size >= AWAITED_MAX)
      return Promise.resolve(refusal(message.topic, first.name, OVERLOADED))
    const key = publicationKey(message)
    return this.#awaited.getOrInsertComputed(key, () => ({
      topic: message.topic,
      queues: new Set(
        elsewhere.map(({ name, nodes }) => ({
          name,
          nodes: new Set(nodes.filter((node) => node !== fabric.nodeId)),
        })),
      ),
      outcome: Promise.withResolvers(),
      cancelTimer: this.#deps.env.timers.after(RECEIPT_MS, () => this.#giveUp(key, UNANSWERED)),
    })).outcome.promise
  }

  confirm(message: Message, receipts?: PublicationOutcome): PublicationOutcome | undefined {
    const outcomes = this.#deps.queues()?.routes.outcomesOf(message)
    return outcomes === undefined ? receipts : this.#firstRefusal(message.topic, outcomes, receipts)
  }

  sendReceipt(message: Message, { cluster, from, node }: PublicationOrigin): void {
    const { env, fabric, queues } = this.#deps
    const routes = queues()?.routes
    if (routes === undefined) return
    // The exchange does not deliver a repeated publication, but its publisher still needs an
    // answer.
    const outcomes = routes.outcomesOf(message) ?? routes.enqueue(message)
    const answers = outcomes.map(async ({ queue, result }) => {
      const { error_code = null, error_message = null } = (await result) ?? {}
      return { queue_name: queue, error_message, error_code }
    })
    void Promise.all(answers).then((all) => {
      const receipt = { publication: publicationKey(message), queues: all }
      const payload = receiptPayloads.encode({ kind: 'queue_receipt', ...receipt })
      const id = env.random.ulid()
      fabric.router.send(
        { id, topic: RECEIPT_TOPIC, type: 'control', payload },
        { cluster, node },
        from,
      )
    })
  }

  /** Handles the receipt of another node. Of the nodes that share a queue, one must have it. */
  receive(message: FabricMessage): void {
    const receipt = this.#deps.fabric.router.read(message, receiptPayloads)
    const awaited = receipt && this.#awaited.get(receipt.publication)
    if (receipt === undefined || awaited === undefined) return
    const [node = ''] = message.headers.routing_path
    for (const queue of awaited.queues) {
      if (!queue.nodes.delete(node)) continue
      const answer = receipt.queues.find(({ queue_name }) => queue_name === queue.name)
      const why = answer === undefined ? UNROUTED : refusalIn(answer)
      if (why === undefined) awaited.queues.delete(queue)
      else if (queue.nodes.size === 0)
        return this.#end(receipt.publication, refusal(awaited.topic, queue.name, why))
    }
    if (awaited.queues.size === 0) this.#end(receipt.publication, undefined)
  }

  close(): void {
    for (const key of this.#awaited.keys()) this.#giveUp(key, UNANSWERED)
  }

  /** One acknowledgement covers a whole batch, so a storage that hangs must not hold it up. */
  async #firstRefusal(
    topic: string,
    outcomes: readonly RouteOutcome[],
    receipts: PublicationOutcome | undefined,
  ): PublicationOutcome {
    const late = Promise.withResolvers<'late'>()
    const cancelTimer = outcomes.some(({ result }) => isThenable(result))
      ? this.#deps.env.timers.after(RECEIPT_MS, () => late.resolve('late'))
      : undefined
    try {
      for (const { queue, result } of outcomes) {
        const answer = await Promise.race([result, late.promise])
        const why = answer === 'late' ? UNSTORED : answer && refusalIn(answer)
        if (why !== undefined) return refusal(topic, queue, why)
      }
      return receipts
    } finally {
      cancelTimer?.()
    }
  }

  #giveUp(key: string, why: QueueRefusal): void {
    const { queues, topic } = this.#awaited.get(key) as OpenPublication
    const [first] = queues
    this.#end(key, refusal(topic, first?.name ?? '', why))
  }

  #end(key: string, why: QueueRefusal | undefined): void {
    const { cancelTimer, outcome } = this.#awaited.get(key) as OpenPublication
    this.#awaited.delete(key)
    cancelTimer()
    outcome.resolve(why)
  }
}

function refusalIn(answer: {
  readonly error_message: string | null
  readonly error_code?: string | null | undefined
}): QueueRefusal | undefined {
  const { error_code: code, error_message: text } = answer
  return text === null ? undefined : readQueueRefusal(text, code)
}

function refusal(topic: string, queue: string, { code, text }: QueueRefusal): QueueRefusal {
  return {
    code,
    text: `'${topic}' is routed to queue ${queue}, which has not accepted the message: ${text}`,
  }
}
