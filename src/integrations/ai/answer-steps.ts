/**
 * Runs the SDK's loop as the steps of a workflow. The step `options` calls the application's
 * function, and `start` runs the loop up to its first model call. The step `model-N` makes one
 * model call and stores its reply. The step `tools-N` follows it, and has an inner step for each
 * tool call.
 *
 * The loop lives in memory from one step to the next. After a failed attempt, a long wait or a
 * crash, a new loop is given the stored replies, decisions and results, and so arrives at the same
 * place.
 */
import type { UIMessage, UIMessageChunk } from 'ai'
import type { RunContext, Step, StepOptions } from '../../client.ts'
import { type LogScope, loggedMessage, unlessAborted } from '../../core/base/index.ts'
import { restoredError, type StoredError, storedError } from '../../core/wire/index.ts'
import { encodeChunk } from '../ai-client/index.ts'
import { checkAnswerOptions } from './answer-options.ts'
import { telemetryOf } from './callbacks.ts'
import type { AnswerOptions, ChatOptions } from './chat-api.ts'
import { type Decided, Decisions } from './decisions.ts'
import type { ModelPart } from './model-reply.ts'
import type { AnswerOpener, EarlyEnd, OpenAnswer } from './open-answer.ts'
import type { OpenAnswers } from './open-answers.ts'
import { isWrittenPart } from './part-writer.ts'
import { promptOf } from './prompt.ts'
import { modelFailure, optionsFailure } from './provider-errors.ts'
import { changedError, type SdkLoop, type ToolRequest } from './sdk-loop.ts'
import { type StoredValue, StoredValues } from './stored-values.ts'
import { type AnswerTimeLimits, splitTimeout, TimedRun } from './time-limits.ts'
import { hiddenErrorOf, type ToolOutcome } from './tool-outcome.ts'

/** An answer that has ended early is saved after this time, even if a callback has not returned. */
const REPORT_MS = 10_000
const TOTAL_LIMIT = 'time-limit'

/** Its async methods read the application's data, so they are called only inside steps. */
export interface AnswerSource extends AnswerOpener {
  messages(): Promise<UIMessage[]>
}

export interface AnswerDeps {
  readonly answers: OpenAnswers
  readonly log: LogScope
  readonly options: ChatOptions
}

/**
 * An answer is `continued` if the chat ends with it, and it may then have approved tools. A stored
 * run may have `new` in place of `asked`, and then has no step `start`.
 */
export type AnswerBeginning = 'asked' | 'continued' | 'new'

interface AnswerOrigin {
  readonly beginning: AnswerBeginning
  /**
   * A stored run may have gone on without the step `options`. It gets none before its stored steps,
   * because a Stop would then hide those. So the SDK enforces its time limits.
   */
  readonly lacksOptionsStep: boolean
}

/** The result of a step `model-N`. */
interface ModelPhase {
  readonly reply: StoredValue
  readonly decided: StoredValue
  /** Whether a transform has ended the answer. */
  readonly isLast?: boolean
}

/** The result of a step `tools-N`. */
interface ToolsPhase {
  /** The {@link ToolOutcome} of each call, by the name of its inner step. */
  readonly outcomes: StoredValue
  readonly decided: StoredValue
  readonly isLast: boolean
  /** The step does not throw it, because that would take back the results of its tools. */
  readonly failure?: StoredError
}

type Outcomes = Record<string, StoredValue>

/** A step `tools-N` that has not ended, and what its latest attempt in this execution has done. */
interface OpenTools {
  readonly round: number
  /** The inner steps, by the names of their calls. An execution may ask for each only once. */
  readonly steps: Map<string, Promise<StoredValue | null>>
  /** The ids of the calls whose results are in the output. */
  readonly written: Set<string>
  /** The names of the calls whose own parts are in the output. */
  readonly shown: Set<string>
}

/** It writes all pieces at once, so that no other chunk comes between them. */
export async function writeChunk({ output }: Step, chunk: UIMessageChunk): Promise<void> {
  await Promise.all(encodeChunk(chunk).map((piece) => output.write(piece)))
}

export class AnswerSteps {
  readonly #run: TimedRun
  readonly #source: AnswerSource
  readonly #answers: OpenAnswers
  readonly #options: ChatOptions
  readonly #log: LogScope
  readonly #values: StoredValues
  /** The results of the steps that have ended, in their order. */
  readonly #phases: (ModelPhase | ToolsPhase)[] = []
  /** The latest of the steps before the first phase that has ended. */
  #stage: 'question' | 'options' | 'start' = 'question'
  #lacksOptionsStep = false
  #openTools: OpenTools | undefined
  /** The error of the latest attempt. A failed step has only a copy, without the class. */
  #thrown: unknown

  constructor({ answers, log, options }: AnswerDeps, run: RunContext, source: AnswerSource) {
    this.#run = new TimedRun(run)
    this.#source = source
    this.#answers = answers
    this.#options = options
    this.#log = log
    this.#values = new StoredValues(this.#run)
  }

  get hasTimedOut(): boolean {
    return this.#run.timeout !== undefined
  }

  /** Whether it is `stepMs` that has ended the answer. */
  get hasStepTimedOut(): boolean {
    return this.hasTimedOut && this.#run.reachedLimit !== TOTAL_LIMIT
  }

  async execute({ beginning, lacksOptionsStep }: AnswerOrigin): Promise<void> {
    const run = this.#run
    this.#lacksOptionsStep = lacksOptionsStep
    const { stepMs, totalMs } = await this.#optionsStep()
    this.#stage = 'options'
    await run.within(TOTAL_LIMIT, totalMs, async () => {
      let hasEnded = beginning === 'continued' && (await this.#toolsStep(0))
      for (let round = 1; !hasEnded; round++)
        hasEnded = await run.within(`time-limit-${round}`, stepMs, async () => {
          if (round === 1 && beginning === 'asked' && (await this.#startStep())) return true
          return (await this.#modelStep(round)) || this.#toolsStep(round)
        })
    })
  }

  /** Says what it means that a step has rejected with this error. */
  endFor(error: unknown): EarlyEnd {
    if (this.#run.isStopped) return { is: 'stopped', cause: this.#run.timeout ?? error }
    const stored = Object(error).name === 'StepFailedError' ? (error as Error).cause : error
    return { is: 'failed', cause: this.#thrown ?? stored }
  }

  answerOptions({ signal }: Step): Promise<AnswerOptions> {
    return this.#use((answer) => this.#optionsOf(answer, signal))
  }

  /** Completes the output of an answer that has ended early, and tells the application. */
  async endEarly(step: Step, end: EarlyEnd): Promise<void> {
    if (this.#stage === 'question' && !this.#answers.has(this.#source)) return
    await this.#writing(step, async (answer, connect) => {
      const signal = AbortSignal.any([step.signal, AbortSignal.timeout(REPORT_MS)])
      const options = await this.#optionsOf(answer, signal)
      connect()
      const report = async () => {
        if (end.is === 'failed') await answer.loop?.callbacks.release()
        else await this.#abortLoop(answer, options, end.cause, signal)
        await answer.reportEnd(end)
      }
      // If this fails, the application is told when the answer is closed.
      await unlessAborted(report(), signal).catch(() => {})
      if (end.is === 'stopped') await this.#writeStoredResults(step, answer)
    })
  }

  /** Lets the SDK call `onAbort` with the steps so far, even if no loop was running. */
  async #abortLoop(
    answer: OpenAnswer,
    options: AnswerOptions,
    reason: unknown,
    signal: AbortSignal,
  ): Promise<void> {
    answer.dropLoopUnlessAt(this.#position)
    answer.loop?.abort(reason, 'answer')
    if (![options, ...telemetryOf(options)].some(({ onAbort }) => onAbort)) return
    await answer.loop?.ended
    if (answer.hasReportedEnd || !this.#hasHistory) return
    const loop = await this.#newLoop(answer, signal)
    await this.#replay(loop)
    await loop.callbacks.endReplay()
    loop.abort(reason, 'answer')
    await loop.ended
  }

  /**
   * Writes the stored results of a step `tools-N` that was stopped. A crash takes back their
   * chunks, and Stop can come before the replay has written them again. It runs no tool.
   */
  async #writeStoredResults(step: Step, answer: OpenAnswer): Promise<void> {
    const open = this.#openTools
    if (open === undefined) return
    const missing = new Set<string>()
    const nameOf = callNames()
    const readResult = async (request: ToolRequest): Promise<ToolOutcome> => {
      const name = nameOf(request)
      const reading = open.steps.get(name) ?? this.#toolStep(open, name, () => null)
      const stored = await reading.catch(() => null)
      if (stored === null) return { thrown: null }
      if (!open.written.has(request.toolCallId)) missing.add(request.toolCallId)
      return this.#outcomeOf(stored, open.shown.has(name) ? undefined : step)
    }
    const write = (chunk: UIMessageChunk) =>
      isResultChunk(chunk) && missing.has(chunk.toolCallId) && writeChunk(step, chunk)
    // The stopped phase is replayed too, so the application is neither asked nor told anything.
    const loop = await this.#newLoop(answer, step.signal, [{}])
    await this.#replay(loop)
    await loop.runTools(write, readResult)
  }

  /** The steps before the first model call are retried like it, but need no permit. */
  get #preparation(): StepOptions {
    return { ...this.#options.modelSteps, limit: undefined }
  }

  async #optionsStep(): Promise<AnswerTimeLimits> {
    const { answer: given } = this.#options
    if (typeof given !== 'function' && given.timeout === undefined) return {}
    if (this.#lacksOptionsStep) return {}
    const choose = (step: Step) =>
      this.#writing(step, async (answer, connect) => {
        connect()
        return JSON.stringify(splitTimeout(await this.#optionsOf(answer, step.signal)).ofRun)
      })
    return JSON.parse(await this.#run.step('options', choose, this.#preparation))
  }

  /**
   * With a step of its own, `onStart` is not repeated when the first model call is. Returns whether
   * the answer has ended.
   */
  async #startStep(): Promise<boolean> {
    const start = (step: Step) =>
      this.#inLoop(step, async (loop, connect) => {
        connect()
        const write = (chunk: UIMessageChunk) => writeChunk(step, chunk)
        return { isLast: await loop.runTools(write, refuseTool).catch(this.#failAsModel) }
      })
    const { isLast } = await this.#run.step('start', start, this.#preparation)
    this.#stage = 'start'
    return isLast
  }

  /** Returns whether the answer has ended. */
  async #modelStep(round: number): Promise<boolean> {
    const call = (step: Step) =>
      this.#inLoop(step, async (loop, connect): Promise<ModelPhase> => {
        // If the call fails, a browser can take back only what follows its `start-step`.
        let early: UIMessageChunk[] | undefined = []
        const write = async (chunk: UIMessageChunk) => {
          if (early === undefined) return writeChunk(step, chunk)
          if (isWrittenPart(chunk)) return void early.push(chunk)
          await writeChunk(step, chunk)
          if (chunk.type !== 'start-step') return
          for (const part of early) await writeChunk(step, part)
          early = undefined
          connect()
        }
        const { isLast, reply } = await loop.runModel(write).catch(this.#failAsModel)
        for (const part of early ?? []) await writeChunk(step, part)
        const decided = await this.#values.put(loop.decisions.endPhase())
        return { reply: await this.#values.put(isLast ? [] : reply), decided, isLast }
      })
    const phase = await this.#run.step(`model-${round}`, call, this.#options.modelSteps)
    this.#phases.push(phase)
    return phase.isLast === true
  }

  readonly #failAsModel = (error: unknown): never => {
    this.#thrown = error
    throw modelFailure(error, this.#options.retryAfterMs)
  }

  /** Returns whether the answer has ended. */
  async #toolsStep(round: number): Promise<boolean> {
    const begin = (): OpenTools => {
      this.#openTools = { round, steps: new Map(), written: new Set(), shown: new Set() }
      return this.#openTools
    }
    begin()
    const phase = await this.#run.step(`tools-${round}`, (step) => {
      const open = begin()
      return this.#inLoop(step, (loop, connect) => {
        connect()
        return this.#runTools(step, loop, open)
      })
    })
    this.#openTools = undefined
    if (phase.failure !== undefined) throw restoredError(phase.failure)
    this.#phases.push(phase)
    return phase.isLast
  }

  async #runTools(step: Step, loop: SdkLoop, open: OpenTools): Promise<ToolsPhase> {
    const outcomes: Outcomes = {}
    const nameOf = callNames()
    const runTool = async (request: ToolRequest) => {
      const name = nameOf(request)
      const execute = async () => {
        open.shown.add(name)
        const outcome = await request.execute()
        const hidden = hiddenErrorOf(outcome)
        if (hidden !== undefined)
          this.#log.warn(
            `tool '${request.toolName}' of run ${this.#source.runId} failed: ${loggedMessage(this.#log, hidden.cause)}`,
          )
        return this.#values.put(outcome)
      }
      const stored = await this.#toolStep(open, name, execute)
      outcomes[name] = stored
      const isShown = open.shown.has(name)
      open.shown.add(name)
      return this.#outcomeOf(stored, isShown ? undefined : step)
    }
    const write = async (chunk: UIMessageChunk) => {
      await writeChunk(step, chunk)
      if (isResultChunk(chunk)) open.written.add(chunk.toolCallId)
    }
    try {
      const isLast = await loop.runTools(write, runTool)
      const decided = await this.#values.put(loop.decisions.endPhase())
      return { outcomes: await this.#values.put(isLast ? {} : outcomes), decided, isLast }
    } catch (error) {
      step.signal.throwIfAborted()
      this.#thrown = error
      return { outcomes: '{}', decided: '{}', isLast: true, failure: storedError(error) }
    }
  }

  /** @param step It gets the parts that the tool has written in an earlier attempt. */
  async #outcomeOf(stored: StoredValue, step: Step | undefined): Promise<ToolOutcome> {
    const outcome = await this.#values.get<ToolOutcome>(stored)
    if (step) for (const part of outcome.written ?? []) await writeChunk(step, part)
    return outcome
  }

  #toolStep<T extends StoredValue | null>(
    { round, steps }: OpenTools,
    name: string,
    work: () => T | Promise<T>,
  ): Promise<T> {
    const result = this.#run.step(`tool-${round}-${name}`, work, { retries: 0 }) as Promise<T>
    steps.set(name, result)
    return result
  }

  #use<T>(work: (answer: OpenAnswer) => Promise<T>): Promise<T> {
    const isReopened = this.#stage !== 'question' && !this.#answers.has(this.#source)
    this.#thrown = undefined
    return this.#answers.use(this.#source, (answer) => {
      // What the function `answer` writes is already in the output of the step `options`.
      if (isReopened) answer.options.then(() => answer.writer.forget(), skipChunk)
      return work(answer)
    })
  }

  /** @param work From its call of `connect` on, the step gets the parts from outside the loop. */
  #writing<T>(
    step: Step,
    work: (answer: OpenAnswer, connect: () => void) => Promise<T>,
  ): Promise<T> {
    // An attempt fails by itself if one of its chunks is refused.
    const output = (part: UIMessageChunk) => void writeChunk(step, part).catch(() => {})
    return this.#use(async (answer) => {
      try {
        const result = await work(answer, () => answer.writer.connect(output))
        answer.writer.disconnect(output, { isKept: true })
        return result
      } catch (error) {
        answer.writer.disconnect(output, { isKept: this.#run.isStopped })
        throw error
      }
    })
  }

  async #optionsOf(answer: OpenAnswer, signal: AbortSignal): Promise<AnswerOptions> {
    try {
      return checkAnswerOptions(await unlessAborted(answer.options, signal))
    } catch (error) {
      // The function may never return, so the next attempt must not wait for it.
      if (signal.aborted && answer.isChoosing)
        this.#answers.close(this.#source, { is: 'stopped', cause: error })
      this.#thrown = error
      throw optionsFailure(error)
    }
  }

  get #hasHistory(): boolean {
    return this.#stage === 'start' || this.#phases.length > 0
  }

  get #position(): string | undefined {
    return this.#hasHistory ? positionAfter(this.#phases) : undefined
  }

  /** Runs one phase in a loop that has run all earlier ones. */
  #inLoop<T extends ModelPhase | ToolsPhase | { readonly isLast: boolean }>(
    step: Step,
    work: (loop: SdkLoop, connect: () => void) => Promise<T>,
  ): Promise<T> {
    const { signal } = step
    return this.#writing(step, async (answer, connect) => {
      const paused = answer.resumeAt(this.#position)
      const loop = paused ?? (await this.#newLoop(answer, signal))
      const drop = (reason: unknown) =>
        loop.abort(this.#run.timeout ?? reason, this.#run.isStopped ? 'answer' : 'attempt')
      const abort = () => drop(signal.reason)
      signal.addEventListener('abort', abort)
      try {
        signal.throwIfAborted()
        if (!paused) await this.#replay(loop)
        await loop.callbacks.endReplay()
        const result = await work(loop, connect)
        // After `stopStream` or an error, the provider or a tool may still be at work.
        if (result.isLast) loop.abort(new Error('the answer has ended'))
        answer.pause(loop, positionAfter('decided' in result ? [...this.#phases, result] : []))
        return result
      } catch (error) {
        drop(error)
        throw error
      } finally {
        signal.removeEventListener('abort', abort)
      }
    })
  }

  /** @param further The decisions of phases that follow the stored ones. */
  async #newLoop(
    answer: OpenAnswer,
    signal: AbortSignal,
    further: readonly Decided[] = [],
  ): Promise<SdkLoop> {
    answer.dropLoop()
    const given = await this.#optionsOf(answer, signal)
    const options = this.#lacksOptionsStep
      ? given
      : { ...given, timeout: splitTimeout(given).ofSdk }
    const messages = await promptOf(await this.#source.messages(), options)
    const stored: Decided[] = []
    for (const { decided } of this.#phases) stored.push(await this.#values.get<Decided>(decided))
    signal.throwIfAborted()
    // Only `tools-0` both checks approvals and runs their tools, so it stores each check at once.
    let checks = 0
    const keep = async (decide: () => unknown) => {
      const put = async () => this.#values.put((await decide()) ?? null)
      return this.#values.get(await this.#run.step(`approval-${++checks}`, put, { retries: 0 }))
    }
    const isChecking = this.#openTools?.round === 0
    const decisions = new Decisions([...stored, ...further], isChecking ? keep : undefined)
    const isReplay = this.#hasHistory || further.length > 0
    return answer.startLoop({ options, messages, decisions, isReplay })
  }

  async #replay(loop: SdkLoop): Promise<void> {
    if (this.#stage === 'start' && (await loop.runTools(skipChunk, refuseTool)))
      throw changedError()
    for (const phase of this.#phases) {
      if ('reply' in phase)
        await loop.runModel(skipChunk, await this.#values.get<ModelPart[]>(phase.reply))
      else await this.#replayTools(loop, await this.#values.get<Outcomes>(phase.outcomes))
      loop.decisions.endPhase()
    }
  }

  async #replayTools(loop: SdkLoop, outcomes: Outcomes): Promise<void> {
    const unused = new Set(Object.keys(outcomes))
    const nameOf = callNames()
    const hasEnded = await loop.runTools(skipChunk, async (request) => {
      const name = nameOf(request)
      if (!unused.delete(name)) throw changedError()
      return this.#values.get<ToolOutcome>(outcomes[name] as StoredValue)
    })
    if (hasEnded || unused.size > 0) throw changedError()
  }
}

function positionAfter(phases: readonly (ModelPhase | ToolsPhase)[]): string {
  const last = phases.at(-1)
  return JSON.stringify([
    phases.length,
    last?.decided,
    last && ('reply' in last ? last.reply : last.outcomes),
  ])
}

/**
 * Returns a function that names the calls of one phase. Their ids would give each call a row of its
 * own in the measurements.
 */
function callNames(): (request: ToolRequest) => string {
  const counts = new Map<string, number>()
  return ({ place, toolName }) => {
    const name = `${toolName}-${place}`
    const count = (counts.get(name) ?? 0) + 1
    counts.set(name, count)
    return count === 1 ? name : `${name}-${count}`
  }
}

function skipChunk(): void {}

function isResultChunk(
  chunk: UIMessageChunk,
): chunk is Extract<UIMessageChunk, { type: 'tool-output-available' | 'tool-output-error' }> {
  if (chunk.type === 'tool-output-available') return chunk.preliminary !== true
  return chunk.type === 'tool-output-error'
}

function refuseTool(): Promise<never> {
  return Promise.reject(changedError())
}
