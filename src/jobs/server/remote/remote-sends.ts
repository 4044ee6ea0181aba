/**
 * Tracks messages sent to the queues of other nodes, until those nodes confirm that they are
 * enqueued.
 *
 * A request is resent with the same id if it is not acknowledged in time, or if its link or node
 * was lost. A node of this implementation accepts it only once. The send fails when the message's
 * retries are used up. A request that may have reached a durable queue is pinned to that queue (see
 * send-pins.ts).
 */

import type { Destination } from '../../../cluster/fabric/index.ts'
import {
  type Cancel,
  type DeadlineHandle,
  DeadlineQueue,
  type LogScope,
  TransientMap,
} from '../../../core/base/index.ts'
import { logOncePer } from '../../../core/telemetry/index.ts'
import {
  type QueueRefusal,
  queueRefusal,
  queueTopic,
  readQueueRefusal,
} from '../../../core/wire/index.ts'
import {
  type QueueAck,
  type QueueRequest,
  type QueueSendResult,
  queuePayloads,
} from '../../wire/index.ts'
import { sendResult } from '../front/send-result.ts'
import type { QueueContext, QueueDirectory } from './queue-directory.ts'
import { pinKeyOf, SendPins } from './send-pins.ts'

/** If no reply arrives within this time, the node or the route to it may be down. */
const ACK_TIMEOUT_MS = 60_000
/**
 * The delay before resending a message that could not be sent, or whose route broke. For a message
 * that could not be sent, it doubles each time.
 */
const RETRY_MS = 1_000
/** The maximum number of concurrent sends. */
const SENDS_MAX = 10_000
/** The failures of one queue are logged at most once in this interval. */
const FAILURE_LOG_INTERVAL_MS = 10_000

/** The interval for checking whether the nodes that have not replied have failed. */
const FAILURE_CHECK_MS = 500
/** After this many checks without a reply, the doctor looks at the route. */
const OVERDUE_CHECKS = 20
/** The problem codes of nodes that will not become reachable again by themselves. */
const DEAD: readonly string[] = ['node_departed', 'node_failed', 'node_left']

class RemoteSend {
  readonly request: QueueRequest
  readonly resolve: (result: QueueSendResult) => void
  readonly acknowledgedBy = new Set<string>()
  readonly pinKey: string
  /** The destination, which is chosen again for each attempt. */
  to: Destination
  /** The neighbour to which the latest attempt was sent, or undefined if it could not be sent. */
  hop: string | undefined
  /** Whether any attempt has left this node, so that the message may have reached its queue. */
  hasLeft = false
  tries = 0
  checks = 0
  deadline: DeadlineHandle<RemoteSend> | undefined

  constructor(request: QueueRequest, resolve: (result: QueueSendResult) => void) {
    this.request = request
    this.pinKey = pinKeyOf(request)
    this.to = { cluster: request.target_cluster }
    this.resolve = resolve
  }
}

export class RemoteSends {
  readonly #context: QueueContext
  readonly #log: LogScope
  readonly #directory: QueueDirectory
  readonly #failures: ReturnType<typeof logOncePer>
  /** The pending sends, by acknowledgement token. */
  readonly #pending = new TransientMap<RemoteSend>()
  readonly #deadlines: DeadlineQueue<RemoteSend>
  readonly #pins: SendPins
  /** Why the latest send has not left. One without an acknowledgement learns it only from here. */
  #unsentBecause: QueueRefusal | string | null = null
  /** Set while there are pending sends. */
  #cancelFailureCheck: Cancel | undefined
  readonly counts = {
    total_federated_messages: 0,
    successful_deliveries: 0,
    failed_deliveries: 0,
    acknowledgments_received: 0,
    sends_repeated: 0,
    sends_refused: 0,
  }

  constructor(context: QueueContext, log: LogScope, directory: QueueDirectory) {
    const { clock, timers } = context.env
    this.#context = context
    this.#log = log
    this.#directory = directory
    this.#pins = new SendPins(clock)
    this.#failures = logOncePer({ clock, intervalMs: FAILURE_LOG_INTERVAL_MS })
    this.#deadlines = new DeadlineQueue({
      clock,
      timers,
      onExpire: (send) => this.#sendAgain(send),
    })
  }

  get size(): number {
    return this.#pending.size
  }

  /**
   * Resolves when the queue's node has replied or all attempts have failed. If the request asks for
   * no acknowledgement, it resolves immediately.
   */
  send(request: QueueRequest): Promise<QueueSendResult> {
    // Jobs are sent as calls, so flush those first. Jobs submitted before this message then stay
    // ahead of it.
    this.#context.fabric.flushCalls?.()
    return new Promise((resolve) => {
      this.counts.total_federated_messages++
      const send = new RemoteSend(request, resolve)
      send.hasLeft = this.#pins.get(send.pinKey) !== undefined
      const { ack_token: token } = request
      if (token === null) {
        this.#unsentBecause = 'fabric_queue_send_failed'
        this.#transmit(send)
        resolve(this.#resultOf(request, send.hop === undefined ? this.#unsentBecause : null))
        return
      }
      if (this.#pending.size >= SENDS_MAX) {
        this.counts.sends_refused++
        const problem = `${SENDS_MAX} sends are already waiting for an acknowledgement; send more slowly`
        resolve(this.#resultOf(request, problem))
        return
      }
      this.#pending.set(token, send)
      this.#cancelFailureCheck ??= this.#context.env.timers.every(FAILURE_CHECK_MS, () =>
        this.#endAllLost(),
      )
      this.#transmit(send)
      this.#waitAfterTry(send)
    })
  }

  /** @returns False if no send is waiting for this acknowledgement. */
  acknowledged({
    ack_token,
    acknowledging_cluster,
    error_code,
    error_message,
    success,
  }: QueueAck): boolean {
    const send = this.#pending.get(ack_token)
    if (send === undefined) return false
    this.counts.acknowledgments_received++
    this.#pins.delete(send.pinKey)
    if (!success)
      this.#settle(send, readQueueRefusal(error_message ?? 'refused by its queue', error_code))
    else {
      const { size } = send.acknowledgedBy.add(acknowledging_cluster)
      if (size >= send.request.required_cluster_acks) this.#settle(send, null)
    }
    return true
  }

  /** Returns the queue of the send that waits for this acknowledgement. */
  queueOf(token: string): string | undefined {
    return this.#pending.get(token)?.request.queue_name
  }

  /** Fails a send that another attempt would not help. */
  refuse({ ack_token: token }: QueueRequest, refusal: QueueRefusal): void {
    this.#unsentBecause = refusal
    const send = token === null ? undefined : this.#pending.get(token)
    if (send !== undefined) this.#settle(send, failureOf(send, refusal))
  }

  linkLost(nodeId: string): void {
    for (const send of this.#pending.values()) if (send.hop === nodeId) this.#retrySoon(send)
  }

  /**
   * Called when a node has become directly reachable. Sends that were routed to it through other
   * nodes may have been lost, so they are retried soon.
   */
  linkMade(nodeId: string): void {
    for (const send of this.#pending.values())
      if (send.to.node === nodeId && send.hop !== nodeId) this.#retrySoon(send)
  }

  /**
   * Called when a queue or a whole node was withdrawn. Sends that were going there may need another
   * destination.
   */
  nodesChanged(): void {
    for (const send of this.#pending.values()) {
      const { node } = send.to
      if (node !== undefined && this.#destinationOf(send).node !== node) this.#retrySoon(send)
    }
  }

  close(): void {
    this.#cancelFailureCheck?.()
    for (const send of this.#pending.values())
      this.#settle(send, failureOf(send, queueRefusal('node_stopping')))
    this.#deadlines.close()
  }

  /** Returns the destination of the next attempt. */
  #destinationOf({ pinKey, request, to }: RemoteSend): Destination {
    const { queue_name: queue, target_cluster: cluster } = request
    const pin = this.#pins.get(pinKey)
    if (pin !== undefined) return this.#directory.locatePinned(queue, cluster, pin)
    return this.#directory.locate(queue, cluster, to.node)
  }

  /**
   * Pins a send to the durable queue that it went to. Attempts while the node is unreachable do not
   * renew the pin, so that it eventually expires.
   */
  #recordSent(send: RemoteSend): void {
    const { ack_token: token, queue_name: queue, target_cluster: cluster } = send.request
    const { node } = send.to
    send.hasLeft = true
    if (token === null || node === undefined) return
    const claim = this.#directory.storedClaimAt(queue, cluster, node)
    if (claim !== undefined) this.#pins.set(send.pinKey, node, claim)
  }

  #transmit(send: RemoteSend): void {
    const { queue_name: queue, request_id: id, target_cluster: cluster } = send.request
    send.tries++
    send.to = this.#destinationOf(send)
    send.hop = this.#context.fabric.router.send(
      {
        id,
        topic: queueTopic(queue),
        type: 'queue',
        payload: queuePayloads.encode(send.request),
      },
      send.to,
    )
    if (send.hop !== undefined) this.#recordSent(send)
    if (this.#log.debugOn)
      this.#log.debug(
        `sent queue=${queue} cluster=${cluster} node=${send.to.node ?? '-'} id=${id} try=${send.tries} next=${send.hop ?? 'none'}`,
      )
  }

  #waitAfterTry(send: RemoteSend): void {
    if (this.#pending.get(send.request.ack_token as string) === undefined) return
    const pauseMs = RETRY_MS * 2 ** Math.min(send.tries - 1, 5)
    this.#wait(send, send.hop === undefined ? pauseMs : ACK_TIMEOUT_MS)
  }

  #wait(send: RemoteSend, ms: number): void {
    if (send.deadline !== undefined) this.#deadlines.remove(send.deadline)
    send.deadline = this.#deadlines.add(send, this.#context.env.clock.monotonic() + ms)
  }

  /** Brings the next attempt forward, because a reply is unlikely to arrive. */
  #retrySoon(send: RemoteSend): void {
    const soonMs = this.#context.env.clock.monotonic() + RETRY_MS
    if (send.deadline !== undefined && send.deadline.deadlineMs > soonMs) this.#wait(send, RETRY_MS)
  }

  #sendAgain(send: RemoteSend): void {
    send.deadline = undefined
    if (this.#endLost(send)) return
    const { delivery_guarantee: guarantee, options, queue_name, request_id } = send.request
    const retries = guarantee === 'fire_and_forget' ? 0 : (options.max_retries ?? 0)
    if (send.tries > retries) {
      const what = send.hasLeft
        ? queueRefusal('outcome_unknown', `no acknowledgment after ${send.tries} tries`)
        : 'fabric_queue_send_failed'
      this.#settle(send, what)
      return
    }
    this.counts.sends_repeated++
    if (this.#log.debugOn) this.#log.debug(`sending again queue=${queue_name} id=${request_id}`)
    this.#transmit(send)
    this.#waitAfterTry(send)
  }

  #recordOverdue({ request: { queue_name: queue }, to: { cluster, node } }: RemoteSend): void {
    const { clusterId, refusals } = this.#context
    if (cluster !== clusterId)
      refusals?.record('send', queue, 'unanswered', '', undefined, { node, cluster })
  }

  #endAllLost(): void {
    for (const send of this.#pending.values())
      if (!this.#endLost(send) && ++send.checks === OVERDUE_CHECKS) this.#recordOverdue(send)
    if (this.#pending.size > 0) return
    this.#cancelFailureCheck?.()
    this.#cancelFailureCheck = undefined
  }

  /**
   * Fails a send whose node has failed or left, if it cannot go to any other node. No reply will
   * arrive in that case.
   */
  #endLost(send: RemoteSend): boolean {
    const { queue_name: queue } = send.request
    const { node } = send.to
    if (node === undefined) return false
    const problem = this.#context.fabric.nodeProblem(node)
    if (problem === undefined || !DEAD.includes(problem.code)) return false
    const next = this.#destinationOf(send).node
    if (next !== undefined && next !== node) return false
    const cause = `Queue ${queue} cannot be reached: it is on ${node} (${problem.text})`
    this.#settle(send, failureOf(send, queueRefusal('send_failed', cause)))
    return true
  }

  #settle(send: RemoteSend, error: QueueRefusal | string | null): void {
    if (send.deadline !== undefined) this.#deadlines.remove(send.deadline)
    this.#pending.delete(send.request.ack_token as string)
    send.resolve(this.#resultOf(send.request, error))
  }

  #resultOf(
    { queue_name, request_id, target_cluster }: QueueRequest,
    error: QueueRefusal | string | null,
  ): QueueSendResult {
    if (error === null) this.counts.successful_deliveries++
    else {
      this.counts.failed_deliveries++
      this.#failures.log(queue_name, (more) =>
        this.#log.warn(
          `send failed queue=${queue_name} cluster=${target_cluster} id=${request_id} reason=${typeof error === 'string' ? error : error.text}${more}`,
        ),
      )
    }
    return sendResult(this.#context.env.clock, request_id, error, [target_cluster])
  }
}

/** A message that has left this node may have reached its queue in spite of the failure. */
function failureOf({ hasLeft }: RemoteSend, refusal: QueueRefusal): QueueRefusal {
  return hasLeft ? queueRefusal('outcome_unknown', refusal.text) : refusal
}
