/**
 * Tracks one followed request: what it is waiting for, where its partial results go, and its
 * progress.
 */
import type { Env } from '../../core/base/index.ts'
import {
  type Executor,
  type FollowedStep,
  PartialResultSender,
  type Progress,
  type RequestSource,
  type Wait,
  type WireUnmetWait,
} from '../../core/rpc/index.ts'
import {
  encodeJson,
  errorLine,
  type FollowRequest,
  type RpcErrorObject,
  sliceAt,
} from '../../core/wire/index.ts'
import type { RequestTopics } from './request-topics.ts'

export interface RequestState {
  /** The functions of the commands that have not finished. */
  readonly functions: readonly string[]
  readonly unmet: readonly WireUnmetWait[]
  readonly percent: number | null
  readonly step: string | null
  /** When the request started, in Unix seconds. */
  readonly since: number
}

/** The caller that follows a request and receives its partial and final results. */
export interface Follower {
  readonly source: RequestSource
  /** The maximum length of a partial result, in characters. */
  readonly charactersMax: number
  /**
   * Receives partial results and progress.
   * @param parts The partial results, as JSON texts.
   */
  reported(parts: readonly string[], progress: Progress | undefined): void
  answered(text: string): void
}

export interface FollowDeps {
  readonly env: Env
  readonly requests: Pick<Executor, 'follow'>
  readonly waits: ReadonlyMap<string, Wait>
  /** Publishes the request's progress. It is undefined if the progress is not published. */
  readonly topics: RequestTopics | undefined
  /**
   * Called when the request ends.
   * @param unmet The number of waits that were still unsatisfied.
   */
  onEnd(unmet: number): void
}

export class FollowedRequest {
  readonly requestId: string
  readonly id: string | null
  readonly flow: PartialResultSender
  readonly #asked: FollowRequest
  readonly #follower: Follower
  readonly #topics: RequestTopics | undefined
  /** When the request started, in Unix seconds. */
  readonly #since: number
  /** The waits that are not yet satisfied, by name. */
  readonly #unmet: Map<string, Wait>
  /** The function of each unfinished command, by command name. */
  readonly #unfinished: Map<string, string>
  /** The total number of commands in the request. */
  readonly #commands: number
  #progress: Progress = { percent: null, step: null }
  readonly cancel: (reason: string) => void

  /** Starts the request, which may finish before the constructor returns. */
  constructor(deps: FollowDeps, asked: FollowRequest, follower: Follower) {
    const { clock, timers } = deps.env
    const { partsAhead, request, timeoutMs } = asked
    this.requestId = request.u
    this.id = asked.id
    this.#asked = asked
    this.#follower = follower
    this.#topics = deps.topics
    this.#since = clock.wall()
    this.#unmet = new Map(deps.waits)
    this.#unfinished = new Map(request.cmds.map(({ fun, name }) => [name, fun]))
    this.#commands = this.#unfinished.size
    this.flow = new PartialResultSender(timers, {
      window: partsAhead,
      charactersMax: follower.charactersMax,
      send: (parts, news) => {
        if (parts.length > 0 || news !== undefined) follower.reported(parts, news)
      },
    })
    this.#topics?.happened({ stage: 'received', percent: 0 })
    const first = deps.waits.values().next().value
    this.cancel = deps.requests.follow(request, follower.source, (text) => this.#answer(text), {
      waits: deps.waits,
      timeoutMs,
      isOwnLimit: asked.isOwnLimit,
      reporterOf: ({ name }) => this.#reporterOf(name),
      onStep: (step) => this.#onStep(step),
      onEnd: () => {
        this.flow.stop(new Error('the caller has gone'))
        deps.onEnd(this.#unmet.size)
      },
    })
    if (first !== undefined && partsAhead > 0)
      this.flow.progress({ percent: null, step: `waits for ${first.what}` })
  }

  /** The number of waits that are not yet satisfied. */
  get waits(): number {
    return this.#unmet.size
  }

  state(): RequestState {
    const { percent, step } = this.#progress
    return {
      functions: [...new Set(this.#unfinished.values())],
      unmet: [...this.#unmet].map(([name, wait]) => ({
        name,
        command: wait.command,
        waited_for: wait.what,
        saw: wait.seen(),
      })),
      percent,
      step,
      since: this.#since,
    }
  }

  #reporterOf(command: string) {
    return {
      takesParts: this.#asked.partsAhead > 0,
      part: (value: unknown): Promise<void> => {
        this.#topics?.result(command, encodeJson(value), 'partial')
        return this.flow.part(value)
      },
      progress: (news: Progress): void => {
        this.#progress = news
        this.flow.progress(news)
        this.#topics?.happened({
          stage: 'command_progress',
          command,
          percent: news.percent ?? 0,
          step: news.step,
        })
      },
    }
  }

  #onStep({ command, level, name, stage, text }: FollowedStep): void {
    if (stage === 'resolved') {
      this.#unmet.delete(name)
      this.#topics?.resolved(name, command, level, text ?? 'null')
      return
    }
    const isCompleted = stage === 'command_completed'
    if (isCompleted) {
      this.#unfinished.delete(name)
      this.#topics?.result(command, text ?? 'null', 'final')
    }
    this.#topics?.happened({ stage, command, level, percent: isCompleted ? 100 : 0 })
  }

  #answer(text: string): void {
    this.flow.finish()
    this.#publishEnd(text)
    this.#follower.answered(text)
  }

  #publishEnd(text: string): void {
    if (this.#topics === undefined) return
    const { cmds } = this.#asked.request
    const error = sliceAt(text, ['error']) ?? 'null'
    if (error !== 'null') {
      const finished = this.#commands - this.#unfinished.size
      const percent = Math.round((100 * finished) / Math.max(1, this.#commands))
      this.#topics.happened({ stage: 'request_failed', percent, error: failureText(error) })
      return
    }
    const [only, ...more] = cmds
    const path = more.length === 0 && only !== undefined ? ['r', only.name] : ['r']
    const result = sliceAt(text, path) ?? 'null'
    this.#topics.happened({ stage: 'request_completed', percent: 100, result })
  }
}

function failureText(error: string): string {
  try {
    const { details, message } = JSON.parse(error) as RpcErrorObject
    return typeof details === 'string' ? `${message}: ${details}` : message
  } catch (thrown) {
    return errorLine(thrown)
  }
}
