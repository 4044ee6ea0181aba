/** One call of the application's function `answer`, and the SDK's loop that uses its options. */
import { callAll, type ToldEvents, telemetryOf } from './callbacks.ts'
import type { AnswerOptions, ChatWriter } from './chat-api.ts'
import type { ModelExchange } from './model-reply.ts'
import { PartWriter } from './part-writer.ts'
import { type LoopInit, SdkLoop } from './sdk-loop.ts'

/** Why an answer has ended before the SDK's loop has. */
export interface EarlyEnd {
  readonly is: 'stopped' | 'failed'
  readonly cause: unknown
}

export interface AnswerOpener {
  readonly runId: string
  /** Unlike the id of a run, it is never used again. */
  readonly answerId: string
  chooseOptions(writer: ChatWriter): Promise<AnswerOptions>
}

export class OpenAnswer {
  readonly writer = new PartWriter()
  readonly options: Promise<AnswerOptions>
  readonly #exchanges: ModelExchange[] = []
  readonly #told: ToldEvents
  #loop: SdkLoop | undefined
  /** If that loop can go on, this identifies the last step that it has run. */
  #pausedAt: string | undefined
  #isChoosing = true

  constructor(opener: AnswerOpener) {
    this.#told = { callId: `call-${opener.answerId}`, hasBegun: false, hasEnded: false }
    this.options = opener.chooseOptions(this.writer).finally(() => {
      this.#isChoosing = false
    })
  }

  /** The latest loop, which may have failed. */
  get loop(): SdkLoop | undefined {
    return this.#loop
  }

  /** It is true until the function has returned. */
  get isChoosing(): boolean {
    return this.#isChoosing
  }

  get hasReportedEnd(): boolean {
    return this.#told.hasEnded
  }

  startLoop(init: Omit<LoopInit, 'exchanges' | 'told' | 'writer'>): SdkLoop {
    const shared = { exchanges: this.#exchanges, told: this.#told, writer: this.writer }
    this.#loop = new SdkLoop({ ...init, ...shared })
    return this.#loop
  }

  pause(loop: SdkLoop, position: string): void {
    if (this.#loop === loop) this.#pausedAt = position
  }

  /** Returns the loop if it has paused at this position. */
  resumeAt(position: string | undefined): SdkLoop | undefined {
    this.dropLoopUnlessAt(position)
    const paused = this.#pausedAt === undefined ? undefined : this.#loop
    this.#pausedAt = undefined
    return paused
  }

  /** A paused loop is useless if its last step was not stored, or if another worker has gone on. */
  dropLoopUnlessAt(position: string | undefined): void {
    if (this.#pausedAt === undefined) return
    if (this.#pausedAt !== position || this.#loop?.hasFailed) this.dropLoop()
  }

  dropLoop(): void {
    this.#loop?.abort(new Error('the answer no longer needs this call'))
    this.#loop = undefined
    this.#pausedAt = undefined
  }

  /** Calls `onAbort` or `onError`, unless a loop has reported the end. */
  async reportEnd({ cause, is }: EarlyEnd, to: 'all' | 'telemetry' = 'all'): Promise<void> {
    const options = await this.options
    const { callId, hasBegun, hasEnded } = this.#told
    if (hasEnded) return
    this.#told.hasEnded = true
    const listeners = [
      ...(to === 'all' ? [options] : []),
      ...(hasBegun ? telemetryOf(options) : []),
    ]
    const failure = { callId, error: cause }
    const abort = { callId, steps: [], reason: cause }
    await callAll(
      listeners.map(
        (one) => () => (is === 'failed' ? one.onError?.(failure) : one.onAbort?.(abort)),
      ),
    )
  }
}
