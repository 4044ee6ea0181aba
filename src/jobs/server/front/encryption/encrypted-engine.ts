/**
 * Wraps an engine for a process that has keys, or for a queue that requires them. It covers
 * everything but sends and deliveries, which every process must check.
 */
import { type DeadLetter, type QueueMessage, storedToken } from '../../../wire/index.ts'
import { andThen } from '../and-then.ts'
import type { MaybePromise } from '../intake.ts'
import type { ListOptions } from '../jobs/job-store.ts'
import type { MessageOperations } from '../message-operations.ts'
import type { QueueEngine, Settlements } from '../queue-engine.ts'
import type { QueueState } from '../queue-state.ts'
import type { Rejection } from '../stored-message.ts'
import {
  asNewWork,
  ciphertextOf,
  decryptContent,
  encryptContent,
  isEncrypted,
} from './encrypted-content.ts'
import { encryptedFollowers } from './encrypted-followers.ts'
import { encryptedJobs } from './encrypted-jobs.ts'
import type { JobEncrypter } from './encrypted-parts.ts'
import { type JobKeys, withStoredToken } from './job-keys.ts'
import { decryptList } from './late-keys.ts'
import { OrderedLines } from './ordered-lines.ts'
import { overriding } from './overriding.ts'
import type { QueueCipher } from './queue-cipher.ts'
import type { Unwrapped } from './readable.ts'

/** Messages that are reserved are about to be moved, so none may stay encrypted needlessly. */
const TO_MOVE: ListOptions = { awaitsKeys: true }

export function encryptedEngine(
  engine: QueueEngine,
  state: QueueState,
  keys: JobKeys,
): QueueEngine {
  const { cipher } = state
  return overriding<QueueEngine, Unwrapped['engine']>(engine, {
    jobs: encryptedJobs(engine.jobs, state, keys),
    followers: encryptedFollowers(engine, cipher, keys),
    settlements: encryptedSettlements(engine.settlements, keys),
    operations: encryptedOperations(engine.operations, cipher),
    deadLetters: (...limits) => decryptAll(cipher, engine.deadLetters(...limits), decryptLetter),
    peek: async (...limits) => decryptAll(cipher, engine.peek(...limits), decryptMessage),
    progress: () =>
      engine.progress().map((note) => ({
        ...note,
        progress: cipher.decryptText(note.message_id, 'progress', note.progress),
      })),
  })
}

function encryptedSettlements(inner: Settlements, keys: JobKeys): Settlements {
  const order = new OrderedLines()
  return {
    acknowledge: (id, consumer, attempt, token) =>
      inner.acknowledge(id, consumer, attempt, storedToken(token)),
    acknowledgeMany: (messages, consumer) =>
      inner.acknowledgeMany(
        messages.map(([id, attempt, token]) => [id, attempt, storedToken(token)]),
        consumer,
      ),
    extend: (id, consumer, more) => inner.extend(id, consumer, withStoredToken(more)),
    async reject(id, consumer, given) {
      const rejection = await keys.encryptOrGiveBack({ ...given, id, consumer }, given, (job) =>
        encryptRejection(job, given),
      )
      return rejection === undefined || inner.reject(id, consumer, rejection)
    },
    noteProgress: (id, consumer, text, attempt, token) =>
      order.pass(
        [id],
        keys.encryptOrGiveBack({ id, consumer, attempt, token }, text, (job) =>
          job.text('progress', text),
        ),
        (stored) =>
          stored !== undefined &&
          inner.noteProgress(id, consumer, stored, attempt, storedToken(token)),
      ),
  }
}

function encryptedOperations(inner: MessageOperations, cipher: QueueCipher): MessageOperations {
  return overriding<MessageOperations, Unwrapped['operations']>(inner, {
    letters: async (options, after) =>
      decryptAll(
        cipher,
        inner.letters(undefined, after),
        (_, note) => ({
          ...note,
          error: cipher.decryptText(note.id, 'error', note.error),
        }),
        options,
      ),
    lettersOf: async (ids) => decryptAll(cipher, inner.lettersOf(ids), decryptLetter),
    taggedMessages: async (...filter) =>
      decryptAll(cipher, inner.taggedMessages(...filter), decryptListed),
    reserve: async (...choice) =>
      decryptAll(cipher, inner.reserve(...choice), decryptMessage, TO_MOVE),
    reserveLetters: async (...choice) =>
      decryptAll(cipher, inner.reserveLetters(...choice), decryptLetter, TO_MOVE),
    async addLetter(sent, death) {
      const { id, options } = sent
      if (isEncrypted(sent)) throw cipher.refusal(id, ciphertextOf(sent))
      const keyId = cipher.choose(options)
      if (keyId === undefined) return inner.addLetter(sent, death)
      const message = await cipher.withKeys(() =>
        encryptContent(cipher, keyId, id, asNewWork(cipher, sent)),
      )
      const detail = death.detail && cipher.encryptError(keyId, id, death.detail)
      return inner.addLetter(message, { ...death, detail })
    },
  })
}

function encryptRejection(job: JobEncrypter, given: Rejection): Rejection {
  const { detail = null, error } = given
  return {
    ...withStoredToken(given),
    detail: detail && job.error(detail, error),
    error: error && job.thrown(error),
  }
}

function decryptAll<T extends object>(
  cipher: QueueCipher,
  stored: MaybePromise<readonly T[]>,
  decrypt: (cipher: QueueCipher, one: T) => T,
  options?: ListOptions,
): MaybePromise<T[]> {
  return andThen(stored, (all) => decryptList(cipher, all, (one) => decrypt(cipher, one), options))
}

function decryptMessage<T extends QueueMessage>(cipher: QueueCipher, message: T): T {
  return decryptContent(cipher, message.message_id, message)
}

function decryptListed<T extends { readonly message: QueueMessage }>(
  cipher: QueueCipher,
  one: T,
): T {
  return { ...one, message: decryptMessage(cipher, one.message) }
}

function decryptLetter(cipher: QueueCipher, letter: DeadLetter): DeadLetter {
  const detail = cipher.decryptText(letter.message.message_id, 'error', letter.detail)
  return { ...decryptListed(cipher, letter), detail }
}
