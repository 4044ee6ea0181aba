/**
 * Hands a queue's values to consumers and callers only if this process can read them. Work that it
 * cannot read goes back to the queue without using an attempt.
 */
import { InOrder } from '../../../../core/base/index.ts'
import { ciphertextIn, errorLine, workflowOfQueue } from '../../../../core/wire/index.ts'
import {
  ENCRYPTED_JSON,
  type EncryptionError,
  EVENTS_QUEUE,
  type JobHistoryPage,
  type JobReport,
  type ReceivedQueueMessage,
  tokenWithKey,
} from '../../../wire/index.ts'
import type { DeliverMessage } from '../handler-timeout.ts'
import { jobReport, type StoredJob } from '../jobs/job-store.ts'
import type { QueueEngine } from '../queue-engine.ts'
import type { QueueState } from '../queue-state.ts'
import { ciphertextOf, decryptContent, isEncrypted, keyIdOf } from './encrypted-content.ts'
import { encryptedEngine } from './encrypted-engine.ts'
import { ciphertextInJson, unreadIn } from './encrypted-parts.ts'
import { type Delivered, JobKeys } from './job-keys.ts'
import { PlainRecords, REFUSED_TEXT } from './plain-records.ts'
import type { QueueCipher } from './queue-cipher.ts'

const UNCHECKED_SECONDS = 1

export class QueueEncryption {
  readonly cipher: QueueCipher
  readonly keys: JobKeys
  readonly #state: QueueState
  readonly #inner: QueueEngine
  #wrapped: QueueEngine | undefined

  constructor(state: QueueState, engine: QueueEngine) {
    this.cipher = state.cipher
    this.keys = new JobKeys(state.cipher, engine)
    this.#state = state
    this.#inner = engine
  }

  /**
   * The engine as the rest of the node uses it. Without keys, it is wrapped only while the queue
   * requires encryption, so code that stores values must not keep it.
   */
  get engine(): QueueEngine {
    if (!this.cipher.isInUse) return this.#inner
    this.#wrapped ??= encryptedEngine(this.#inner, this.#state, this.keys)
    return this.#wrapped
  }

  /**
   * Resolves with the messages that can be read.
   * @param options.asksAgain Whether the consumer will take a message that is offered later.
   */
  async deliver(
    taken: readonly ReceivedQueueMessage[],
    consumer: string,
    { asksAgain = true } = {},
  ): Promise<ReceivedQueueMessage[]> {
    const { cipher } = this
    let messages = taken
    if (asksAgain) messages = await this.#withoutLate(messages, consumer)
    if (cipher.isRequired) messages = await this.#withoutRefused(messages, consumer)
    const all = await cipher.withKeys(() =>
      messages.map((message) => ({
        ...decryptContent(cipher, message.message_id, message),
        ...(message.token && { token: tokenWithKey(message.token, keyIdOf(message)) }),
      })),
    )
    // A run gets a new message after each wait, so its first step tells whether it is new.
    const expectsKey = cipher.keyring?.current && workflowOfQueue(cipher.queue) === undefined
    for (const message of messages) {
      const { created_at, message_id: id } = message
      cipher.remember(id, keyIdOf(message))
      if (expectsKey && !isEncrypted(message)) cipher.faults.noteUnencrypted(id, created_at)
    }
    const returning = all.filter(isEncrypted).map((message) => {
      const why = cipher.refusal(message.message_id, ciphertextOf(message))
      return this.keys.giveBack(deliveryOf(message, consumer), why)
    })
    // The engine repeats a write that fails.
    await Promise.allSettled(returning)
    return all.filter((message) => !isEncrypted(message))
  }

  /** Gives back the messages whose key is late, so that the consumer can take those of others. */
  async #withoutLate(
    messages: readonly ReceivedQueueMessage[],
    consumer: string,
  ): Promise<ReceivedQueueMessage[]> {
    const { faults, keyring } = this.cipher
    const late = new Set<string | undefined>()
    const checks = [...Map.groupBy(messages, keyIdOf)].map(async ([keyId, own]) => {
      if (keyId === undefined || keyring === undefined || (await keyring.loadInTime(keyId))) return
      late.add(keyId)
      const { message_id: example } = own[0] as ReceivedQueueMessage
      // The doctor must learn of it if the lookup fails.
      keyring
        .load(keyId)
        ?.then(() => keyring.get(keyId))
        .catch((error: EncryptionError) => faults.note(error, example))
      const seconds = faults.lateSeconds(keyId)
      await Promise.all(own.map((one) => this.keys.postpone(deliveryOf(one, consumer), seconds)))
    })
    await Promise.allSettled(checks)
    return messages.filter((message) => !late.has(keyIdOf(message)))
  }

  /** A message that could not be checked goes back too. */
  async #withoutRefused(
    messages: readonly ReceivedQueueMessage[],
    consumer: string,
  ): Promise<ReceivedQueueMessage[]> {
    const { cipher, keys } = this
    const plain = new PlainRecords(cipher, this.#inner.jobs)
    const admitted = new Set<ReceivedQueueMessage>()
    const checks = messages.map(async (message) => {
      const delivery = deliveryOf(message, consumer)
      try {
        if (await plain.admit(message, consumer)) admitted.add(message)
        else await keys.giveBack(delivery, cipher.refusal(delivery.id, REFUSED_TEXT))
      } catch {
        await keys.postpone(delivery, UNCHECKED_SECONDS)
      }
    })
    await Promise.allSettled(checks)
    return messages.filter((message) => admitted.has(message))
  }

  /** Wraps the handler of a subscriber. The engine stores what that throws. */
  pushing(consumer: string, handle: DeliverMessage): DeliverMessage {
    const order = new InOrder()
    const handleDecrypted = async (
      message: ReceivedQueueMessage | undefined,
      ...[stored, signal]: Parameters<DeliverMessage>
    ) => {
      try {
        return message && (await handle(message, signal))
      } catch (error) {
        const keyId = keyIdOf(stored) as string
        const text = this.cipher.encryptError(keyId, stored.message_id, errorLine(error))
        const [name, ...words] = text.split(': ')
        throw Object.assign(new Error(words.join(': ') || text), words.length > 0 && { name })
      }
    }
    return (...given) => {
      const [stored] = given
      if (isEncrypted(stored))
        return order.pass(this.deliver([stored], consumer), ([message]) =>
          handleDecrypted(message, ...given),
        )
      return order.waiting === 0 ? handle(...given) : order.pass(stored, () => handle(...given))
    }
  }

  /** Whether a read of this job would wait for a late key. A survey of jobs leaves it out then. */
  async hasLateKey(id: string): Promise<boolean> {
    const { keyring, readsPastLateKeys } = this.cipher
    if (keyring === undefined || !readsPastLateKeys) return false
    const { message } = (await this.#inner.jobs.stored(id)) ?? {}
    if (message === undefined) return (await this.engine.jobs.reports([id], () => {})).length === 0
    const keyId = keyIdOf(message)
    return keyId !== undefined && !(await keyring.loadInTime(keyId))
  }

  /** Like `jobs.stored`, but the values of a job whose key is late stay encrypted. */
  async storedInTime(id: string): Promise<StoredJob | undefined> {
    return ((await this.hasLateKey(id)) ? this.#inner : this.engine).jobs.stored(id)
  }

  /** Returns why what was read of a job is still encrypted, if it is. */
  refusalOf(
    id: string,
    read: Partial<
      Pick<JobHistoryPage, 'signals' | 'steps'> &
        Pick<StoredJob, 'message'> &
        Pick<JobReport, 'result'>
    >,
  ): EncryptionError | undefined {
    const { message, result, signals = [], steps = [] } = read
    let ciphertext = unreadIn({ signals, steps })
    if (message !== undefined && isEncrypted(message)) ciphertext = ciphertextOf(message)
    if (result?.text.startsWith(ENCRYPTED_JSON)) ciphertext = ciphertextInJson(result.text)
    if (ciphertext === undefined) return undefined
    // Only operators read the result of an event, so no work waits for its key.
    const isEndedEvent = Boolean(result) && this.cipher.queue === EVENTS_QUEUE
    return isEndedEvent ? this.cipher.explain(ciphertext) : this.cipher.refusal(id, ciphertext)
  }

  /** @throws {EncryptionError} If {@link refusalOf} has a reason. */
  checkReadable(...read: Parameters<QueueEncryption['refusalOf']>): void {
    const refusal = this.refusalOf(...read)
    if (refusal !== undefined) throw refusal
  }

  /** Marks a report that this process cannot read. */
  async checkReport(report: JobReport): Promise<JobReport> {
    if (!mayBeEncrypted(report)) return report
    const { jobs } = this.engine
    const { job_id: id, result } = report
    // A user's text may resemble a ciphertext, so the job's message decides about those.
    const refusal = this.refusalOf(id, { result, message: (await jobs.stored(id))?.message })
    if (refusal === undefined) return report
    // The report has no outcome, so that no caller can take a ciphertext for it.
    return { ...jobReport(id, 'waiting'), unreadable: String(refusal) }
  }
}

function deliveryOf(
  { attempt, message_id: id, token }: ReceivedQueueMessage,
  consumer: string,
): Delivered {
  return { id, consumer, attempt, token }
}

export function mayBeEncrypted({ error, progress, result }: JobReport): boolean {
  if (result?.text.startsWith(ENCRYPTED_JSON)) return true
  return (ciphertextIn(error ?? '') ?? ciphertextIn(progress.at(-1) ?? '')) !== undefined
}
