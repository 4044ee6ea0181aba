/** Encrypts what enters a queue. */
import { EncryptionError, EVENT_HEADER } from '../../../wire/index.ts'
import type { Send } from '../intake.ts'
import type { QueueState } from '../queue-state.ts'
import {
  asNewWork,
  type Content,
  ciphertextOf,
  decryptContent,
  encryptContent,
  isEncrypted,
  keyIdOf,
  refuseEncryptedHeader,
} from './encrypted-content.ts'
import type { QueueCipher } from './queue-cipher.ts'

type Sent = Pick<Send, 'fingerprint' | 'id' | 'options' | 'payload'> & Partial<Send>

export function encryptSend<T extends Sent>(state: QueueState, send: T): T | EncryptionError {
  try {
    return encrypted(state, send)
  } catch (error) {
    if (error instanceof EncryptionError) return error
    throw error
  }
}

/** A message without an id gets one here, because its ciphertext is bound to that. */
function encrypted<T extends Sent>({ cipher, env }: QueueState, given: T): T {
  // A node without the key can still release a job, whose content it leaves as it is.
  if (given.isRelease && isEncrypted(given)) return given
  const send = isEncrypted(given) ? decryptTick(cipher, given) : given
  if (send.guarantee === 'fire_and_forget') return send
  const keyId = send.isRelease ? keyIdOf(send) : cipher.choose(send.options, send.payload)
  if (keyId === undefined) return send
  const { fingerprint, id = env.random.ulid() } = send
  return {
    ...encryptContent(cipher, keyId, id, send.isRelease ? send : asNewWork(cipher, send)),
    id,
    fingerprint: fingerprint && cipher.key(keyId).digest(fingerprint),
  }
}

/** Names the lines in which a send keeps its place while keys are being looked up. */
export function linesOf(cipher: QueueCipher, send: Send): string[] {
  const { headers, order_key, replace_key } = send.options
  // The job that stands for an event must not be stored before the other copies.
  const event = headers[EVENT_HEADER]
  const lines = { key: expectedKeyOf(cipher, send), id: send.id, event, order_key, replace_key }
  return Object.entries(lines).flatMap((line) => (line[1] === undefined ? [] : line.join(' ')))
}

function expectedKeyOf(cipher: QueueCipher, send: Send): string | undefined {
  try {
    return keyIdOf(send) ?? cipher.choose(send.options, send.payload)
  } catch {
    // The send is refused with this error.
    return undefined
  }
}

/** @throws {EncryptionError} */
export function encryptSchedule<T extends Content & { readonly name: string }>(
  cipher: QueueCipher,
  schedule: T,
): T {
  refuseEncryptedHeader(cipher.queue, schedule)
  const keyId = cipher.choose(schedule.options)
  return encryptContent(cipher, keyId, scheduleId(schedule.name), schedule)
}

/** A tick is the only new message that arrives encrypted. Any other could never be read here. */
function decryptTick<T extends Sent>(cipher: QueueCipher, tick: T): T {
  const send = decryptContent(cipher, scheduleId(tick.options.headers.schedule), tick)
  if (send === tick) throw cipher.explain(ciphertextOf(tick))
  return send
}

/** No message has this id, because an id has no spaces. */
function scheduleId(name = ''): string {
  return `schedule ${name}`
}
