/**
 * Dashboard sessions on a shared port or behind a load balancer, where each request from a browser
 * may reach a different process. Each session is encrypted with the secret in its cookie, so the
 * store alone reveals no token.
 */
import { createCipheriv, createDecipheriv, createHash, randomBytes } from 'node:crypto'
import { type Timers, withTimeLimit } from '../../../core/base/index.ts'
import type { SharedSession, SharedSessions } from '../../../observe/http-api/index.ts'
import type { SessionStore } from './session-stores.ts'

const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const TAG_BYTES = 16
/** The dashboard takes a node for frozen if it does not answer within three seconds. */
const STORE_TIMEOUT_MS = 2_000
/** Anyone can send a cookie, so only this many different ones are looked up at a time. */
const READS_MAX = 16

export function createSharedSessions(timers: Timers, store: SessionStore): SharedSessions {
  const reads = new Map<string, Promise<Buffer | 'unavailable' | undefined>>()
  const keyOf = (secret: string): string => digest('file', secret).toString('hex')
  const inTime = <T>(answer: Promise<T>) =>
    withTimeLimit(
      timers,
      STORE_TIMEOUT_MS,
      () => answer,
      () => new Error('late'),
    ).catch(() => 'unavailable' as const)

  return {
    async put(secret, session) {
      const stored = store.put(keyOf(secret), encrypted(secret, session), session.endsAt)
      return (await inTime(stored)) !== 'unavailable'
    },
    async get(secret) {
      const key = keyOf(secret)
      if (!reads.has(key) && reads.size >= READS_MAX) return 'unavailable'
      // While a read is overdue, further requests of its session do not wait.
      const read = reads.get(key) ?? inTime(store.get(key).finally(() => reads.delete(key)))
      reads.set(key, read)
      const found = await read
      return typeof found === 'object' ? decrypted(secret, found) : found
    },
    async remove(secret) {
      return (await inTime(store.remove(keyOf(secret)))) === true
    },
  }
}

function encrypted(secret: string, session: SharedSession): Buffer {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, digest('key', secret), nonce)
  const text = Buffer.concat([cipher.update(JSON.stringify(session)), cipher.final()])
  return Buffer.concat([nonce, cipher.getAuthTag(), text])
}

function decrypted(secret: string, bytes: Buffer): SharedSession | undefined {
  try {
    const cipher = createDecipheriv(CIPHER, digest('key', secret), bytes.subarray(0, NONCE_BYTES))
    cipher.setAuthTag(bytes.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES))
    const text = [cipher.update(bytes.subarray(NONCE_BYTES + TAG_BYTES)), cipher.final()]
    return JSON.parse(Buffer.concat(text).toString()) as SharedSession
  } catch {
    // An unreadable session makes the browser sign in again.
    return undefined
  }
}

function digest(purpose: string, secret: string): Buffer {
  return createHash('sha256').update(`${purpose} ${secret}`).digest()
}
