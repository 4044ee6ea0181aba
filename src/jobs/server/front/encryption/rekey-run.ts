/**
 * Moves a run that continues as a new one to the key that a new run would get. Each ciphertext
 * names its key, so the run is readable after every write. The message decides which key the run
 * has, and changes last. An interrupted move is therefore repeated.
 */
import { ciphertextIn, RawJson } from '../../../../core/wire/index.ts'
import { JOB_PARTS, type JobPart } from '../../../storage/index.ts'
import { ENCRYPTED_PART, EncryptionError, keyIdInToken } from '../../../wire/index.ts'
import { pagesOfParts } from '../jobs/job-parts.ts'
import type { JobStore } from '../jobs/job-store.ts'
import type { MessageContent, StepClaim } from '../jobs/step-store.ts'
import type { QueueState } from '../queue-state.ts'
import { decryptContent, encryptContent, isEncrypted, keyIdOf } from './encrypted-content.ts'
import { decryptPart, JobEncrypter } from './encrypted-parts.ts'
import { withStoredToken } from './job-keys.ts'
import { PlainRecords } from './plain-records.ts'
import type { QueueCipher } from './queue-cipher.ts'
import { ENCRYPTED_PARTS } from './readable.ts'

export interface Rekeyed {
  readonly keyId: string
  readonly content: MessageContent
}

/** These parts outlast a generation. */
const KEPT_PARTS = [...ENCRYPTED_PARTS, JOB_PARTS.error, JOB_PARTS.signal]

/**
 * Encrypts again what the run keeps, and returns the message for its restart. It resolves with
 * undefined if the run keeps its key for this generation, as it does if the new key is missing.
 * @param jobs The store of the engine itself.
 */
export async function rekeyRun(
  state: QueueState,
  jobs: JobStore,
  claim: StepClaim,
): Promise<Rekeyed | undefined> {
  const { cipher } = state
  const { keyring } = cipher
  // Without a token, the delivery goes on after the restart, and keeps its message.
  if (keyring === undefined || claim.token === undefined) return undefined
  if (!keyring.hasKeyFor && keyIdInToken(claim.token) === keyring.current) return undefined
  try {
    const rekeyed = await rekeyMessage(state, jobs, claim.id)
    if (rekeyed !== undefined)
      await rekeyValues(cipher, jobs, withStoredToken(claim), rekeyed.keyId)
    return rekeyed
  } catch (error) {
    if (!(error instanceof EncryptionError)) throw error
    state.log.warn(
      `run ${claim.id} of queue ${state.name} keeps its encryption key for another generation, because ${error.message}`,
    )
    return undefined
  }
}

async function rekeyMessage(
  state: QueueState,
  jobs: JobStore,
  id: string,
): Promise<Rekeyed | undefined> {
  const { cipher, defaults } = state
  const { message } = (await jobs.stored(id)) ?? {}
  const keyId = message && cipher.choose(message.options)
  if (message === undefined || keyId === undefined || keyId === keyIdOf(message)) return undefined
  const plain = await cipher.withKeys(() => decryptContent(cipher, id, message, { keepsKey: true }))
  if (isEncrypted(plain)) return undefined
  const { options, payload, topic } = await cipher.withKeys(() =>
    encryptContent(cipher, keyId, id, plain),
  )
  const content = { payload: new RawJson(payload), headers: options.headers ?? {} }
  // An input that was not encrypted grows by a third, and the queue must still take it.
  const sized = {
    topic,
    payload: content.payload,
    options: { ...defaults, headers: content.headers },
  }
  return state.contentRefusal(sized) === undefined ? { keyId, content } : undefined
}

/** What cannot be read, or is refused, stays as it is stored. */
async function rekeyValues(
  cipher: QueueCipher,
  jobs: JobStore,
  claim: StepClaim,
  keyId: string,
): Promise<void> {
  const { id } = claim
  const job = new JobEncrypter(cipher, keyId, id)
  const plain = new PlainRecords(cipher, jobs)
  function rekeyPart({ name, value: stored }: JobPart): JobPart[] {
    if (stored.startsWith(`${ENCRYPTED_PART}${keyId}:`)) return []
    const value = decryptPart(cipher, id, name, stored)
    if (value === stored && value.startsWith(ENCRYPTED_PART)) return []
    const part = job.part({ name, value })
    return part.value === stored ? [] : [part]
  }
  function rekeyNote(stored: string): [string, string][] {
    const note = cipher.decryptText(id, 'progress', stored)
    return note === stored && ciphertextIn(note) ? [] : [[stored, job.text('progress', note)]]
  }
  for (const prefix of KEPT_PARTS)
    for await (const page of pagesOfParts(jobs, id, prefix)) {
      const checked = await plain.checkParts(id, page)
      await jobs.steps.rewrite(claim, {
        parts: await cipher.withKeys(() => checked.flatMap(rekeyPart)),
      })
    }
  const [report] = await plain.checkReports(await jobs.reports([id]))
  const progress = new Map(await cipher.withKeys(() => report?.progress.flatMap(rekeyNote)))
  if (progress.size > 0) await jobs.steps.rewrite(claim, { progress })
}
