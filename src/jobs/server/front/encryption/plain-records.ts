/**
 * Refuses the unencrypted records of a job that was sent while its queue required encryption. Older
 * jobs may have such records for a good reason, such as a signal from a process without keys.
 *
 * The mark of such a job is inside the ciphertext of its message, where it cannot be removed. A
 * completed job has no message, so each delivery copies the mark to a part.
 *
 * A read replaces a refused record with a ciphertext that no key opens. All code that hands values
 * out already refuses those, and the job can still be listed, cancelled and erased.
 */
import { CIPHERTEXT_START, RawJson } from '../../../../core/wire/index.ts'
import {
  CANCELLATION_NOTE,
  INTERRUPTED_NOTE,
  JOB_PARTS,
  type JobPart,
} from '../../../storage/index.ts'
import {
  ENCRYPTED_JSON,
  ENCRYPTED_PART,
  type JobHistoryPage,
  type JobReport,
  NO_KEY_ID,
  type ReceivedQueueMessage,
} from '../../../wire/index.ts'
import { pagesOfParts } from '../jobs/job-parts.ts'
import { isJob, type JobStore } from '../jobs/job-store.ts'
import { isEncrypted, isEncryptedOnly } from './encrypted-content.ts'
import { isEncryptedList, isEncryptedSignal, JobEncrypter, needsNoKey } from './encrypted-parts.ts'
import type { QueueCipher } from './queue-cipher.ts'
import { ENCRYPTED_PARTS } from './readable.ts'

export const REFUSED_TEXT = `${CIPHERTEXT_START}${NO_KEY_ID}::`
const REFUSER = new JobEncrypter(
  { encrypt: () => REFUSED_TEXT, encryptError: () => REFUSED_TEXT },
  NO_KEY_ID,
  '',
)
const KEYLESS_NOTES = [`[{${INTERRUPTED_NOTE.members}}]`, JSON.stringify([CANCELLATION_NOTE])]
const NOTE_NUMBERS = /"generation":\d+,|,"(?:started_at|at)":[\d.]+/g

export class PlainRecords {
  readonly #cipher: QueueCipher
  readonly #jobs: JobStore

  /** @param jobs The store of the engine itself. */
  constructor(cipher: QueueCipher, jobs: JobStore) {
    this.#cipher = cipher
    this.#jobs = jobs
  }

  /** Copies the mark of a delivered job. Resolves with false if its message must be refused. */
  async admit(message: ReceivedQueueMessage, consumer: string): Promise<boolean> {
    const { attempt, message_id: id, token } = message
    if (!isJob(message)) return true
    if (!isEncrypted(message)) return !(await this.#hasPart(id))
    const mark = { id, name: JOB_PARTS.encryptedOnly, value: 'true' }
    // A full disk must not keep a queue from being emptied.
    if (await this.#cipher.withKeys(() => isEncryptedOnly(this.#cipher, id, message)))
      await this.#jobs.addParts([mark], { id, consumer, attempt, token }).catch(() => {})
    return true
  }

  async checkParts(id: string, parts: readonly JobPart[]): Promise<readonly JobPart[]> {
    if (!this.#cipher.isRequired || !parts.some(isPlain) || !(await this.#isMarked(id)))
      return parts
    return parts.map((part) => (isPlain(part) ? REFUSER.part(part) : part))
  }

  async checkHistory(id: string, page: JobHistoryPage): Promise<JobHistoryPage> {
    if (!this.#cipher.isRequired) return page
    const checked = await this.checkParts(id, [
      ...page.steps.map((value) => ({ name: JOB_PARTS.step, value })),
      ...page.signals.map((value) => ({ name: JOB_PARTS.signal, value })),
    ])
    const texts = checked.map(({ value }) => value)
    const { length } = page.steps
    return { ...page, steps: texts.slice(0, length), signals: texts.slice(length) }
  }

  async checkReports(reports: JobReport[]): Promise<JobReport[]> {
    return this.#cipher.isRequired
      ? Promise.all(reports.map((one) => this.#checkReport(one)))
      : reports
  }

  /** A run inherits the answers of the run that it replaces, and those must stay readable. */
  async hasPlainAnswers(id: string): Promise<boolean> {
    if (!this.#cipher.isRequired || (await this.#hasPart(id))) return false
    for await (const parts of pagesOfParts(this.#jobs, id, JOB_PARTS.answer))
      if (parts.some(isPlain)) return true
    return false
  }

  async #checkReport(report: JobReport): Promise<JobReport> {
    // A job that was only acknowledged has no stored result.
    const text = report.result?.text ?? 'null'
    const isPlainResult = text !== 'null' && !text.startsWith(ENCRYPTED_JSON)
    const isPlainNote = (note: string) => !note.startsWith(CIPHERTEXT_START)
    if (!isPlainResult && !report.progress.some(isPlainNote)) return report
    if (!(await this.#isMarked(report.job_id))) return report
    return {
      ...report,
      progress: report.progress.map((note) => (isPlainNote(note) ? REFUSED_TEXT : note)),
      result: isPlainResult ? new RawJson(REFUSER.json('result', text)) : report.result,
    }
  }

  async #isMarked(id: string): Promise<boolean> {
    const cipher = this.#cipher
    const { message } = (await this.#jobs.stored(id)) ?? {}
    if (message && (await cipher.withKeys(() => isEncryptedOnly(cipher, id, message)))) return true
    return this.#hasPart(id)
  }

  async #hasPart(id: string): Promise<boolean> {
    return (await this.#jobs.partSizes(id, JOB_PARTS.encryptedOnly)).length > 0
  }
}

/** The notes of a redrive and a cancellation, and the last mark of an output, need no key. */
function isPlain({ name, value }: JobPart): boolean {
  if (name.startsWith(JOB_PARTS.step))
    return !isEncryptedList(value) && !KEYLESS_NOTES.includes(value.replace(NOTE_NUMBERS, ''))
  if (name.startsWith(JOB_PARTS.signal))
    return !isEncryptedSignal(value) && !needsNoKey(JSON.parse(value))
  if (value.startsWith(ENCRYPTED_PART) || name.startsWith(JOB_PARTS.outputMark)) return false
  return ENCRYPTED_PARTS.some((prefix) => name.startsWith(prefix))
}
