/** The functions that send messages to a queue, whichever node has it. */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { type Call, originOf } from '../../../core/rpc/index.ts'
import { quoted, RawJson } from '../../../core/wire/index.ts'
import type { QueueInput, QueueSendResult } from '../../wire/index.ts'
import { andThen } from '../front/and-then.ts'
import type { MessageMeters } from '../front/counts/message-meters.ts'
import { rawOf } from '../front/raw-payload.ts'
import { isRepeat } from '../front/send-result.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import type { FabricQueues } from '../remote/fabric-queues.ts'
import type { RemoteSendInit } from '../remote/federation.ts'
import type { JobFunctionsDeps } from '../serving/queue-access.ts'
import { operation, parsed } from './queue-operation.ts'

/** Sends messages on behalf of callers, and reports each one as an event of the node. */
class Sender {
  readonly #host: JobFunctionsDeps['host']
  readonly #queues: QueueRegistry
  readonly #anywhere: FabricQueues
  readonly #meters: MessageMeters | undefined

  constructor({ anywhere, host, meters, queues }: JobFunctionsDeps) {
    this.#anywhere = anywhere
    this.#meters = meters
    this.#host = host
    this.#queues = queues
  }

  /** Sends a message, preferring this node's queue if it has one with that name. */
  send(input: QueueInput<'queue_send'>, call: Call): QueueSendResult | Promise<QueueSendResult> {
    const { delivery_guarantee: guarantee, queue_name: name } = input
    const topic = input.topic ?? name
    const options = parsed(input.options) ?? {}
    const messageId = input.message_id ?? undefined
    const targetCluster = input.target_cluster ?? undefined
    if ((messageId ?? targetCluster) !== undefined || this.#queues.get(name) === undefined) {
      const init = { topic, guarantee, options, targetCluster, messageId }
      return this.#sendAnywhere(call, name, input.payload, init)
    }
    const startedMs = this.#host.env.clock.monotonic()
    const payload = rawOf(input.payload)
    return andThen(this.#queues.send(name, { topic, payload, guarantee, options }), (result) =>
      this.#report(call, name, this.#since(startedMs), result, payload),
    )
  }

  /** Sends messages with nothing but a payload, to one queue. */
  sendAll(
    call: Call,
    queueName: string,
    payloads: readonly unknown[],
  ): readonly QueueSendResult[] | Promise<readonly QueueSendResult[]> {
    const { env, events } = this.#host
    const queue = this.#queues.get(queueName)
    if (queue === undefined)
      return Promise.all(payloads.map((payload) => this.#sendAnywhere(call, queueName, payload)))
    const startedMs = env.clock.monotonic()
    const texts = payloads.map(rawOf)
    return andThen(queue.durably.sendAll(texts), (results) => {
      if (events === undefined) return results
      const latencyMs = this.#since(startedMs)
      for (let index = 0; index < results.length; index++)
        this.#report(call, queueName, latencyMs, results[index] as QueueSendResult, texts[index])
      return results
    })
  }

  #sendAnywhere(
    call: Call,
    queueName: string,
    payload: unknown,
    init?: RemoteSendInit,
  ): Promise<QueueSendResult> {
    const startedMs = this.#host.env.clock.monotonic()
    const json = rawOf(payload)
    const isVisible = (queue: string) => this.#host.visibility?.shows(queue, call.caller) === true
    return this.#anywhere.send(queueName, json, init, isVisible).then(
      (result) => this.#report(call, queueName, this.#since(startedMs), result, json),
      (error: unknown) => {
        this.#meters?.sendFailed(queueName, originOf(call), error)
        throw error
      },
    )
  }

  #since(startedMs: number): number {
    return this.#host.env.clock.monotonic() - startedMs
  }

  #report(
    call: Call,
    queue: string,
    latencyMs: number,
    result: QueueSendResult,
    payload: unknown,
  ): QueueSendResult {
    const { events } = this.#host
    const { error_message: error, message_id: messageId, success: ok } = result
    const bytes = payload instanceof RawJson ? payload.text.length : 0
    this.#meters?.sent(queue, originOf(call), error, latencyMs, bytes, isRepeat(result))
    events?.report({
      kind: 'enqueue',
      id: call.requestId,
      queue,
      messageId,
      from: 'rpc',
      latencyMs,
      ok,
      ...(error !== null && { error }),
    })
    return result
  }
}

export function sendFunctions(deps: JobFunctionsDeps): SystemFunction[] {
  const { host } = deps
  const sender = new Sender(deps)
  const encode = (results: readonly QueueSendResult[]) =>
    answerText(results, host.settings.clientMessageBytesMax)
  return [
    operation('queue_send', (input, call) => sender.send(input, call), { raw: true }),
    operation(
      'queue_send_many',
      ({ payloads, queue_name }, call) => sender.sendAll(call, queue_name, payloads),
      // Only this node's clients may call it, because other clusters' rules on who may send refer
      // to `queue_send`.
      { raw: true, scope: 'local', encode },
    ),
  ]
}

/** Encodes the results. The first one also tells the client how large its next batches may be. */
function answerText(results: readonly QueueSendResult[], frameBytesMax: number): RawJson {
  const texts = results.map(({ error_code: code, error_message: error, message_id }, index) => {
    const refusal = code === undefined ? '' : `,"error_code":"${code}"`
    const limit = index === 0 ? `,"frame_bytes_max":${frameBytesMax}` : ''
    return `{"message_id":${quoted(message_id)},"error_message":${error === null ? null : quoted(error)}${refusal}${limit}}`
  })
  return new RawJson(`[${texts.join(',')}]`)
}
