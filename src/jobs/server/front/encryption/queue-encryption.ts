/**
 * Hands a queue's values to consumers and callers only if this process can read them. Work that it
 * cannot read goes back to the queue without using an attempt.
 */
import { InOrder } from '../../../../core/base/index.ts'
import { ciphertextIn, errorLine, workflowOfQueue } from '../../../../core/wire/index.ts'
import {
  ENCRYPTED_JSON,
  type EncryptionError,
  type JobHistoryPage,
  type JobReport,
  type ReceivedQueueMessage,
} from '../../../wire/index.ts'
import type { DeliverMessage } from '../handler-timeout.ts'
import { jobReport, type StoredJob } from '../jobs/job-store.ts'
import type { QueueEngine } from '../queue-engine.ts'
import { ciphertextOf, decryptContent, isEncrypted, keyIdOf } from './encrypted-content.ts'
import { encryptedEngine } from './encrypted-engine.ts'
import { ciphertextInJson, unreadIn } from './encrypted-parts.ts'
import { JobKeys, tokenWithKey } from './job-keys.ts'
import type { QueueCipher } from './queue-cipher.ts'

export class QueueEncryption {
  readonly cipher: QueueCipher
  readonly keys: JobKeys
  /** The engine as the rest of the node uses it. Without keys, it is not wrapped. */
  readonly engine: QueueEngine

  constructor(cipher: QueueCipher, engine: QueueEngine) {
    this.cipher = cipher
    this.keys = new JobKeys(cipher, engine)
    this.engine = cipher.keyring ? encryptedEngine(engine, cipher, this.keys) : engine
  }

  /** Resolves with the messages that can be read. */
  async deliver(
    messages: readonly ReceivedQueueMessage[],
    consumer: string,
  ): Promise<ReceivedQueueMessage[]> {
    const { cipher } = this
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
      const { attempt, message_id: id, token } = message
      const why = cipher.refusal(id, ciphertextOf(message))
      return this.keys.giveBack({ id, consumer, attempt, token }, why)
    })
    // The engine repeats a write that fails.
    await Promise.allSettled(returning)
    return all.filter((message) => !isEncrypted(message))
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
    return ciphertext === undefined ? undefined : this.cipher.refusal(id, ciphertext)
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
    // Release 0.6.0 ignores `unreadable`, and must not take a ciphertext for the outcome.
    return { ...jobReport(id, 'waiting'), unreadable: String(refusal) }
  }
}

export function mayBeEncrypted({ error, progress, result }: JobReport): boolean {
  if (result?.text.startsWith(ENCRYPTED_JSON)) return true
  return (ciphertextIn(error ?? '') ?? ciphertextIn(progress.at(-1) ?? '')) !== undefined
}
