/** Wraps the followers of an engine. Each value is encrypted for the job that will store it. */
import { type FollowerStore, untilGap } from '../follower-store.ts'
import type { QueueEngine } from '../queue-engine.ts'
import { decryptContent, isEncrypted, keyIdOf } from './encrypted-content.ts'
import { type JobKeys, withStoredToken } from './job-keys.ts'
import type { QueueCipher } from './queue-cipher.ts'

export function encryptedFollowers(
  { followers: inner, jobs }: QueueEngine,
  cipher: QueueCipher,
  keys: JobKeys,
): FollowerStore {
  return {
    async list(claim, max) {
      const stored = await inner.list(withStoredToken(claim), max)
      // Where encryption is required, only its own delivery can accept a plain message.
      const followers = untilGap(
        stored.map((one) => (cipher.isRequired && !isEncrypted(one.message) ? undefined : one)),
      )
      return cipher.withKeys(() =>
        followers.map(({ message, submittedMs }) => ({
          message: decryptContent(cipher, message.message_id, message, { keepsKey: true }),
          submittedMs,
        })),
      )
    },
    async absorb(claim, given) {
      const completed = await Promise.all(
        given.completed.map(async (one) =>
          keys.encryptWith(keyIdOf(one.message), one.message.message_id, one, (job) => ({
            ...one,
            result: job.json('result', one.result),
          })),
        ),
      )
      const recipients = await Promise.all(
        given.recipients.map(async (one) =>
          keys.encryptWith(
            keys.forSignal(one.id, await jobs.stored(one.id)),
            one.id,
            one,
            (job) => ({
              id: one.id,
              signals: one.signals.map((signal) => job.signal(signal)),
              parts: one.parts.map((part) => job.part(part)),
            }),
          ),
        ),
      )
      return inner.absorb(withStoredToken(claim), { completed, recipients })
    },
  }
}
