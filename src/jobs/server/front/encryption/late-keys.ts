/** Keeps the late key of one tenant from holding up a read that also covers other tenants. */
import type { JobReport } from '../../../wire/index.ts'
import { andThen } from '../and-then.ts'
import type { MaybePromise } from '../intake.ts'
import { jobReport, type ListOptions } from '../jobs/job-store.ts'
import type { QueueCipher } from './queue-cipher.ts'

const LATE_KEY = 'its encryption key is still being looked up; ask again, or for this job alone'

/** Takes the place of a report whose key is late. It has the form of one whose key is missing. */
export function lateReport(id: string): JobReport {
  return { ...jobReport(id, 'waiting'), unreadable: LATE_KEY }
}

export function isLateReport({ unreadable }: JobReport): boolean {
  return unreadable === LATE_KEY
}

/**
 * Decrypts a list. An entry whose key is late stays as it is stored, as if the key were missing.
 * A list that has only such entries holds up no other tenant, and waits.
 */
export function decryptList<T extends object>(
  cipher: QueueCipher,
  stored: readonly T[],
  decrypt: (one: T) => T,
  { awaitsKeys = false }: ListOptions = {},
): MaybePromise<T[]> {
  const decryptAll = () => cipher.withKeys(() => stored.map(decrypt))
  if (awaitsKeys || !cipher.readsPastLateKeys) return decryptAll()
  return andThen(decryptInTime(cipher, stored, decrypt), (values) =>
    values.some(Boolean) ? stored.map((one, at) => values[at] ?? one) : decryptAll(),
  )
}

/**
 * Waits only until the lookups are late, and has undefined for each entry that still needs one.
 * What `decrypt` has made of such an entry is dropped, because it may come from an expired key.
 */
export function decryptInTime<T extends object>(
  cipher: QueueCipher,
  stored: readonly T[],
  decrypt: (one: T) => T,
): MaybePromise<(T | undefined)[]> {
  const awaited = new Set<string>()
  function attempt(one: T): T | undefined {
    const { lookups, value } = cipher.attempt(() => decrypt(one))
    for (const keyId of lookups.keys()) awaited.add(keyId)
    return value
  }
  const values = stored.map(attempt)
  if (awaited.size === 0) return values
  const waits = Array.from(awaited, (keyId) => cipher.keyring?.loadInTime(keyId))
  return Promise.all(waits).then(() => stored.map((one, at) => values[at] ?? attempt(one)))
}
