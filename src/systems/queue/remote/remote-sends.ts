/**
 * Messages for queues of other nodes, until their nodes have said that they are enqueued.
 *
 * A request that is not acknowledged in time, or whose link or node was lost, is sent again under
 * the same id; a node of this implementation takes it once. It is given up after the message's
 * retries. A request that may have reached a stored queue is pinned to that queue (send-pins.ts).
 */

import {
  type Cancel,
  type DeadlineHandle,
  DeadlineQueue,
  type LogScope,
  TransientMap,
} from '../../../base/index.ts'
import type { Destination } from '../../../fabric/index.ts'
import { logOncePer } from '../../../telemetry/index.ts'
import {
  type QueueAck,
  type QueueRefusal,
  type QueueRequest,
  type QueueSendResult,
  queuePayloads,
  queueRefusal,
  readQueueRefusal,
} from '../../../wire/index.ts'
import { sendResult } from '../core/send-result.ts'
import type { QueueContext, QueueDirectory } from './queue-directory.ts'
import { pinKeyOf, SendPins } from './send-pins.ts'

/** No answer came; the node, or the way to it, may be dead. */
const ACK_TIMEOUT_MS = 60_000
/** Before a message is sent again that did not leave, or whose way broke; doubled each time. */
const RETRY_MS = 1_000
/** Sends under way at once. */
const SENDS_MAX = 10_000
/** Failures of one queue are logged once in this time. */
const FAILURE_LOG_INTERVAL_MS = 10_000

/** Between two looks whether nodes have failed that have not answered. */
const LOOK_MS = 500
/** Why a node cannot be reached that does not come back by itself. */
const DEAD: readonly string[] = ['node_departed', 'node_failed', 'node_left']

class RemoteSend {
  readonly request: QueueRequest
  readonly resolve: (result: QueueSendResult) => void
  readonly acknowledgedBy = new Set<string>()
  readonly pinKey: string
  /** Each try chooses the node. */
  to: Destination
  /** The neighbour it went to; undefined while it has not left. */
  hop: string | undefined
  /** It may have got there. */
  hasLeft = false
  tries = 0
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
  /** By acknowledgement token. */
  readonly #pending = new TransientMap<RemoteSend>()
  readonly #deadlines: DeadlineQueue<RemoteSend>
  readonly #pins: SendPins
  /** Set while there are pending sends. */
  #cancelLook: Cancel | undefined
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
   * Resolves when the queue's node has answered, when the tries are used up, or at once where no
   * answer is asked for.
   */
  send(request: QueueRequest): Promise<QueueSendResult> {
    // Jobs travel as calls. Those that were submitted before this message go first.
    this.#context.fabric.flushCalls?.()
    return new Promise((resolve) => {
      this.counts.total_federated_messages++
      const send = new RemoteSend(request, resolve)
      send.hasLeft = this.#pins.get(send.pinKey) !== undefined
      const { ack_token: token } = request
      if (token === null) {
        this.#transmit(send)
        const problem = send.hop === undefined ? 'fabric_queue_send_failed' : null
        resolve(this.#resultOf(request, problem))
        return
      }
      if (this.#pending.size >= SENDS_MAX) {
        this.counts.sends_refused++
        const problem = `${SENDS_MAX} sends wait for acknowledgment already; send more slowly`
        resolve(this.#resultOf(request, problem))
        return
      }
      this.#pending.set(token, send)
      this.#cancelLook ??= this.#context.env.timers.every(LOOK_MS, () => this.#endAllLost())
      this.#transmit(send)
      this.#waitAfterTry(send)
    })
  }

  /** @returns false: no send waits for it */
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

  linkLost(nodeId: string): void {
    for (const send of this.#pending.values()) if (send.hop === nodeId) this.#hasten(send)
  }

  /**
   * A node can be reached directly: what went there through others may have been lost on its way.
   */
  linkMade(nodeId: string): void {
    for (const send of this.#pending.values())
      if (send.to.node === nodeId && send.hop !== nodeId) this.#hasten(send)
  }

  /**
   * A queue, or all of a node, was withdrawn: what was on its way there may have to go elsewhere.
   */
  nodesChanged(): void {
    for (const send of this.#pending.values()) {
      const { node } = send.to
      if (node !== undefined && this.#destinationOf(send).node !== node) this.#hasten(send)
    }
  }

  close(): void {
    this.#cancelLook?.()
    for (const send of this.#pending.values())
      this.#settle(send, failureOf(send, queueRefusal('node_stopping')))
    this.#deadlines.close()
  }

  /** Where the next try goes. */
  #destinationOf({ pinKey, request, to }: RemoteSend): Destination {
    const { queue_name: queue, target_cluster: cluster } = request
    const pin = this.#pins.get(pinKey)
    if (pin !== undefined) return this.#directory.locatePinned(queue, cluster, pin)
    return this.#directory.locate(queue, cluster, to.node)
  }

  /** Tries while the node is away do not renew the pin, so that it ends. */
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
        topic: `mpreg.queue.${queue}`,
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
    const pauseMs = RETRY_MS * 2 ** Math.min(send.tries - 1, 5)
    this.#wait(send, send.hop === undefined ? pauseMs : ACK_TIMEOUT_MS)
  }

  #wait(send: RemoteSend, ms: number): void {
    if (send.deadline !== undefined) this.#deadlines.remove(send.deadline)
    send.deadline = this.#deadlines.add(send, this.#context.env.clock.monotonic() + ms)
  }

  /** The answer is not likely to come: the next try is soon. */
  #hasten(send: RemoteSend): void {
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

  #endAllLost(): void {
    for (const send of this.#pending.values()) this.#endLost(send)
    if (this.#pending.size > 0) return
    this.#cancelLook?.()
    this.#cancelLook = undefined
  }

  /**
   * Ends a send whose node has failed or left, if it can go to no other one: no answer will come.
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
