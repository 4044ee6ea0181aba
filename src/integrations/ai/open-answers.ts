/**
 * Keeps what the application has opened for an answer, such as an MCP client, until that answer
 * ends. A wait for a retry or a limit ends the execution of a run, but the next execution on this
 * worker finds the same options.
 */
import { type LogScope, unlessAborted } from '../../core/base/index.ts'
import { type AnswerOpener, type EarlyEnd, OpenAnswer } from './open-answer.ts'

/** Beyond this number, the answer that has waited longest is closed, and later opened again. */
const WAITING_MAX = 1_000
/** Nothing announces that another worker has ended a run, so a waiting answer asks this often. */
const CHECK_MS = 5_000
/** A worker that stops waits this long for the application to close its answers. */
const CLOSE_MS = 3_000

export interface OpenAnswersDeps {
  readonly runs: { hasEnded(runId: string): Promise<boolean> }
  readonly log: LogScope
  /** Whether options without `onClose` get `onAbort` when their answer goes on without them. */
  readonly abortsMovedAnswers: boolean
}

interface Entry {
  readonly answer: OpenAnswer
  /** The number of attempts that use it. One that has timed out may overlap with the next. */
  users: number
}

export class OpenAnswers {
  readonly #deps: OpenAnswersDeps
  readonly #entries = new Map<string, Entry>()
  /** The timers of the answers that no step uses, oldest first. */
  readonly #waiting = new Map<string, NodeJS.Timeout>()
  readonly #closing = new Set<Promise<void>>()

  constructor(deps: OpenAnswersDeps) {
    this.#deps = deps
  }

  has(opener: AnswerOpener): boolean {
    return this.#entries.has(keyOf(opener))
  }

  /** Opens the answer unless it is open. If its options have failed, the next call tries again. */
  async use<T>(opener: AnswerOpener, work: (answer: OpenAnswer) => Promise<T>): Promise<T> {
    const key = keyOf(opener)
    const entry = this.#entries.get(key) ?? this.#open(key, opener)
    this.#endWait(key)
    entry.users++
    try {
      return await work(entry.answer)
    } finally {
      if (--entry.users === 0 && this.#entries.get(key) === entry) this.#wait(key, opener.runId)
    }
  }

  /** Does nothing if the answer is not open. Options that are not ready yet are closed later. */
  close(opener: AnswerOpener, end?: EarlyEnd): void {
    this.#close(keyOf(opener), end)
  }

  /** Never rejects. */
  async closeAll(): Promise<void> {
    for (const key of this.#entries.keys()) this.#close(key)
    await unlessAborted(Promise.all(this.#closing), AbortSignal.timeout(CLOSE_MS)).catch(() => {})
  }

  #open(key: string, opener: AnswerOpener): Entry {
    const entry = { answer: new OpenAnswer(opener), users: 0 }
    this.#entries.set(key, entry)
    entry.answer.options.catch(() => this.#entries.get(key) === entry && this.#close(key))
    return entry
  }

  #wait(key: string, runId: string): void {
    const check = async () => {
      // A loop holds the whole chat in memory, and a replay restores it.
      this.#entries.get(key)?.answer.dropLoop()
      const hasEnded = await this.#deps.runs.hasEnded(runId).catch(() => false)
      if (this.#waiting.get(key) !== timer) return
      if (hasEnded) this.#close(key)
      else timer.refresh()
    }
    const timer = setTimeout(() => void check(), CHECK_MS).unref()
    this.#waiting.set(key, timer)
    const [oldest = ''] = this.#waiting.keys()
    if (this.#waiting.size > WAITING_MAX) this.#close(oldest)
  }

  #endWait(key: string): void {
    clearTimeout(this.#waiting.get(key))
    this.#waiting.delete(key)
  }

  #close(key: string, end?: EarlyEnd): void {
    const answer = this.#entries.get(key)?.answer
    if (answer === undefined) return
    this.#entries.delete(key)
    this.#endWait(key)
    answer.dropLoop()
    const closing = this.#tellApplication(answer, end)
      .catch((error: unknown) => this.#deps.log.error('onClose of an answer failed', error))
      .finally(() => this.#closing.delete(closing))
    this.#closing.add(closing)
  }

  async #tellApplication(answer: OpenAnswer, end: EarlyEnd | undefined): Promise<void> {
    const options = await answer.options.catch(() => undefined)
    if (!options) return
    const isTold = end !== undefined || (this.#deps.abortsMovedAnswers && !options.onClose)
    const cause = new DOMException('the answer has gone on without these options', 'AnswerMoved')
    await answer.reportEnd(end ?? { is: 'stopped', cause }, isTold ? 'all' : 'telemetry')
    await options.onClose?.()
  }
}

/** A fork of a run has the input of its original. */
function keyOf({ answerId, runId }: AnswerOpener): string {
  return `${runId} ${answerId}`
}
