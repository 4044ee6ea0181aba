/**
 * Submits jobs. Jobs without options that a program submits to one queue in one turn of its event
 * loop travel in one call. Each job has its own answer, and the client calls
 * {@link JobSubmitter.flush} before any other request or message, so nothing overtakes them.
 *
 * Batches begin once a node has invited them in the answer to a single job. No node invites a
 * logged-in user.
 */
import { currentScope, outsideScopes } from '../../core/base/index.ts'
import { CommandNotFoundError } from '../../core/client/errors.ts'
import {
  encodeJson,
  encodeValidated,
  fitsInList,
  RawJson,
  RPC_CODES,
  RpcError,
} from '../../core/wire/browser.ts'

export interface ReceivedSubmitAnswer {
  readonly job_id: string
  readonly error_message: string | null
  readonly error_code?: string
  readonly is_new?: boolean
  /** The largest frame that the node reads. It is present if the node takes batches. */
  readonly frame_bytes_max?: number
}

/** The arguments of `queue_job_submit`. */
export interface SubmitArguments {
  readonly queue_name: string
  readonly payload: unknown
  readonly job_id: string | null
}

export interface JobSubmitterDeps {
  call(
    options: { readonly kwargs: Readonly<Record<string, unknown>>; readonly idempotent?: boolean },
    fun: string,
    ...args: readonly unknown[]
  ): Promise<unknown>
  /** Sends the plain messages that are being collected. */
  flushMessages(): void
}

interface PendingJob {
  readonly kwargs: SubmitArguments
  readonly resolve: (answer: ReceivedSubmitAnswer | Promise<ReceivedSubmitAnswer>) => void
  readonly reject: (error: unknown) => void
}

/** The size limit of the payloads in one call. A node has to read longer frames twice. */
const CHARACTERS_MAX = 50_000
const JOBS_MAX = 1_000
/** Room in a frame for all but the payloads. */
const ENVELOPE_BYTES = 2_000

export class JobSubmitter {
  readonly #deps: JobSubmitterDeps
  /** They are all for the same queue. */
  #pending: PendingJob[] = []
  #characters = 0
  /** It is 0 until a node has invited batches. */
  #charactersMax = 0
  /** Set once a node has refused a batch. Its invitations then no longer count. */
  #isRefused = false

  constructor(deps: JobSubmitterDeps) {
    this.#deps = deps
  }

  /** @param isPlain Whether the job has nothing but a payload. */
  submit(kwargs: SubmitArguments, isPlain: boolean): Promise<ReceivedSubmitAnswer> {
    // The call graph links a call to the function that makes it, so those jobs leave at once.
    if (!isPlain || this.#charactersMax === 0 || currentScope() !== undefined)
      return this.#submitAlone(kwargs)
    const payload = new RawJson(encodeValidated(encodeJson, kwargs.payload))
    if (!fitsInList(payload.text)) return this.#submitAlone(kwargs)
    const characters = payload.text.length + 1
    const isFull =
      this.#characters + characters > this.#charactersMax || this.#pending.length >= JOBS_MAX
    if (isFull || this.#pending[0]?.kwargs.queue_name !== kwargs.queue_name) this.flush()
    if (this.#pending.length === 0) {
      this.#deps.flushMessages()
      queueMicrotask(() => this.flush())
    }
    this.#characters += characters
    return new Promise((resolve, reject) => {
      this.#pending.push({ kwargs: { ...kwargs, payload }, resolve, reject })
    })
  }

  flush(): void {
    const jobs = this.#pending
    if (jobs.length === 0) return
    this.#pending = []
    this.#characters = 0
    outsideScopes(() =>
      jobs.length > 1 ? void this.#submitTogether(jobs) : this.#submitEach(jobs),
    )
  }

  async #submitAlone(kwargs: SubmitArguments): Promise<ReceivedSubmitAnswer> {
    const options = { kwargs: { ...kwargs }, idempotent: kwargs.job_id !== null }
    const answer = (await this.#deps.call(options, 'queue_job_submit')) as ReceivedSubmitAnswer
    const { frame_bytes_max: bytes } = answer
    // A character takes up to three bytes.
    if (bytes !== undefined && !this.#isRefused)
      this.#charactersMax = Math.max(0, Math.min(CHARACTERS_MAX, (bytes - ENVELOPE_BYTES) / 3))
    return answer
  }

  #submitEach(jobs: readonly PendingJob[]): void {
    for (const { kwargs, resolve } of jobs) resolve(this.#submitAlone(kwargs))
  }

  /** Never rejects. */
  async #submitTogether(jobs: readonly PendingJob[]): Promise<void> {
    const args = [jobs[0]?.kwargs.queue_name, ...jobs.map(({ kwargs }) => kwargs.payload)]
    try {
      const answers = await this.#deps.call({ kwargs: {} }, 'queue_job_submit_many', ...args)
      for (const [at, { resolve }] of jobs.entries())
        resolve((answers as ReceivedSubmitAnswer[])[at] as ReceivedSubmitAnswer)
    } catch (error) {
      // After a reconnect, the client may have another node or another token. Nothing has run.
      const isForbidden = error instanceof RpcError && error.rpcCode === RPC_CODES.forbidden
      if (isForbidden || error instanceof CommandNotFoundError) {
        this.#isRefused = true
        this.#charactersMax = 0
        this.#submitEach(jobs)
      } else for (const { reject } of jobs) reject(error)
    }
  }
}
