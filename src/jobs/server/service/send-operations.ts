/** The operations that send messages to a queue, whichever node has it. */

import { type Call, originOf } from '../../../core/rpc/calls.ts'
import { quoted, RawJson } from '../../../core/wire/index.ts'
import type { QueueInput, QueueSendResult } from '../../wire/index.ts'
import { andThen } from '../front/and-then.ts'
import { checkMessageId, checkQuorum } from '../front/config.ts'
import type { MessageMeters } from '../front/counts/message-meters.ts'
import { rawOf } from '../front/message-format.ts'
import { isRepeat } from '../front/send-result.ts'
import type { QueueAccess, SendInit } from '../registry/queue-access.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import type { JobServiceDeps, Operation } from './operation.ts'
import { operation, parsed } from './operation.ts'

/** Sends messages on behalf of callers, and reports each one as an event of the node. */
class Sender {
  readonly #host: JobServiceDeps['host']
  readonly #queues: QueueRegistry
  readonly #access: QueueAccess
  readonly #meters: MessageMeters | undefined

  constructor(access: QueueAccess, { host, meters, queues }: JobServiceDeps) {
    this.#access = access
    this.#meters = meters
    this.#host = host
    this.#queues = queues
  }

  /** Sends a message, preferring this node's queue if it has one with that name. */
  send(input: QueueInput<'queue_send'>, call: Call): QueueSendResult | Promise<QueueSendResult> {
    const { delivery_guarantee: guarantee, queue_name: name } = input
    const topic = input.topic ?? name
    const options = parsed(input.options) ?? {}
    checkQuorum(name, options, guarantee)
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
    const { env } = this.#host
    const queue = this.#queues.get(queueName)
    if (queue === undefined)
      return Promise.all(payloads.map((payload) => this.#sendAnywhere(call, queueName, payload)))
    const startedMs = env.clock.monotonic()
    const texts = payloads.map(rawOf)
    return andThen(queue.durably.sendAll(texts), (results) => {
      if (this.#meters !== undefined)
        this.#reportAll(call, queueName, this.#since(startedMs), results, texts)
      return results
    })
  }

  /** The accepted messages of a batch share one measurement, and one event that names the first. */
  #reportAll(
    call: Call,
    queue: string,
    latencyMs: number,
    results: readonly QueueSendResult[],
    payloads: readonly RawJson[],
  ): void {
    let [messageId, count, bytes] = ['', 0, 0]
    for (const [at, result] of results.entries()) {
      const payload = payloads[at] as RawJson
      if (result.success && !isRepeat(result)) {
        messageId ||= result.message_id
        count++
        bytes += payload.text.length
      } else this.#report(call, queue, latencyMs, result, payload)
    }
    if (count === 0) return
    this.#meters?.allSent(queue, originOf(call), count, latencyMs, bytes)
    const id = call.requestId
    this.#host.events?.report({
      kind: 'enqueue',
      id,
      queue,
      messageId,
      count,
      from: 'rpc',
      latencyMs,
      ok: true,
    })
  }

  #sendAnywhere(
    call: Call,
    queueName: string,
    payload: unknown,
    init?: SendInit,
  ): Promise<QueueSendResult> {
    const startedMs = this.#host.env.clock.monotonic()
    const json = rawOf(payload)
    return this.#access.send(queueName, json, call, init).then(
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

export function sendOperations(access: QueueAccess, deps: JobServiceDeps): Operation[] {
  const { host } = deps
  const sender = new Sender(access, deps)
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
    transactionOperation(access, deps.meters),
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

/** Prepares the row that transactional-send.ts inserts in the application's transaction. */
function transactionOperation(access: QueueAccess, meters: MessageMeters | undefined): Operation {
  return operation(
    'queue_prepare_send',
    (input, call) => {
      const { local_only: isLocal, message_id: id, payload, queue_name: queueName, topic } = input
      const options = parsed(input.options) ?? {}
      checkQuorum(queueName, options)
      const kwargs = () => ({ payload, topic, options, message_id: id })
      return access.at(queueName, isLocal, call, kwargs, async (queue) => {
        const { shared } = queue
        if (shared === undefined) return { queue_id: null, row: null, error_message: null }
        const text = rawOf(payload)
        const checkedId = id === null ? undefined : checkMessageId(queueName, id)
        const ofKey = await shared.waitingOfKey(options)
        const line = await shared.slotLine(options, checkedId)
        await queue.encryption.cipher.load(options)
        const prepared = shared.prepare(topic ?? queueName, text, options, checkedId, ofKey, line)
        // The node does not learn whether the transaction commits.
        meters?.sent(queueName, originOf(call), 'row' in prepared ? null : prepared.problem)
        if ('row' in prepared) meters?.runs.started(queueName, id, originOf(call))
        return 'row' in prepared
          ? { queue_id: shared.id, row: prepared.row, error_message: null }
          : {
              queue_id: shared.id,
              row: null,
              error_message: prepared.problem,
              error_code: prepared.code,
            }
      })
    },
    { raw: true },
  )
}
