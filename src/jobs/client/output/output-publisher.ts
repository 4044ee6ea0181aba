/**
 * Sends the chunks of one consumer's jobs to their live readers. The chunks that are written during
 * one request share the next. Nothing is repeated, because readers find the rest in the storage.
 */
import type { Timers } from '../../../core/base/index.ts'
import { OUTPUT_BATCH_CHARACTERS } from '../../wire/browser.ts'

type Batch = [jobId: string, after: number, lines: string]
type Ask = (fun: string, kwargs: Readonly<Record<string, unknown>>) => Promise<unknown>

export class OutputPublisher {
  readonly #timers: Timers
  readonly #ask: Ask
  #batches: Batch[] = []
  /** The latest unsent batch of each job, and the offset of its last chunk. */
  #latest = new Map<string, { readonly batch: Batch; end: number }>()
  #characters = 0
  #isSending = false

  constructor(timers: Timers, ask: Ask) {
    this.#timers = timers
    this.#ask = ask
  }

  /** Returns false if the line is not sent, so that readers get it only once it is stored. */
  add(id: string, after: number, line: string): boolean {
    if (this.#characters + line.length > 4 * OUTPUT_BATCH_CHARACTERS) return false
    const latest = this.#latest.get(id)
    if (latest?.end === after) {
      latest.batch[2] += `\n${line}`
      latest.end++
    } else {
      const batch: Batch = [id, after, line]
      this.#batches.push(batch)
      this.#latest.set(id, { batch, end: after + 1 })
      this.#characters += id.length
    }
    this.#characters += line.length + 1
    if (!this.#isSending) void this.#sendAll()
    return true
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true
    await this.#timers.nextTurn?.()
    while (this.#batches.length > 0) {
      const batches = this.#batches
      this.#batches = []
      this.#latest = new Map()
      this.#characters = 0
      await this.#ask('queue_job_output_publish', { batches }).catch(() => {})
    }
    this.#isSending = false
  }
}
