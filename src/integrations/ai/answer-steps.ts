/**
 * Runs the SDK's loop as the steps of a workflow. The step `model-N` makes one model call and
 * stores its reply. The step `tools-N` follows it, and has an inner step for each tool call.
 *
 * The loop lives in memory from one step to the next. After a failed attempt, a suspension or a
 * crash, a new loop is given the stored replies, decisions and results, and so arrives at the same
 * place.
 */
import type { UIMessage, UIMessageChunk } from 'ai'
import { NonRetryableError, type Step, type StepOptions, type WorkflowRun } from '../../client.ts'
import { restoredError, type StoredError, storedError } from '../../core/wire/index.ts'
import { encodeChunk } from '../ai-client/index.ts'
import type { AnswerOptions } from './chat-api.ts'
import { type Decided, Decisions } from './decisions.ts'
import type { ModelPart } from './model-reply.ts'
import { promptOf } from './prompt.ts'
import { modelFailure } from './provider-errors.ts'
import { changedError, SdkLoop, type ToolRequest } from './sdk-loop.ts'
import { type StoredValue, StoredValues } from './stored-values.ts'
import type { ToolOutcome } from './tool-outcome.ts'

/** Its methods read the application's data, so they are called only inside steps. */
export interface AnswerSource {
  answerOptions(): Promise<AnswerOptions>
  messages(): Promise<UIMessage[]>
}

/** The result of a step `model-N`. */
interface ModelPhase {
  readonly reply: StoredValue
  readonly decided: StoredValue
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
}

export async function writeChunk({ output }: Step, chunk: UIMessageChunk): Promise<void> {
  for (const piece of encodeChunk(chunk)) await output.write(piece)
}

export class AnswerSteps {
  readonly #run: WorkflowRun
  readonly #source: AnswerSource
  readonly #modelSteps: StepOptions | undefined
  readonly #values: StoredValues
  /** The results of the steps that have ended, in their order. */
  readonly #phases: (ModelPhase | ToolsPhase)[] = []
  /** The loop between two steps, with the number of phases that it has run. */
  #paused: { readonly loop: SdkLoop; readonly phases: number } | undefined
  #openTools: OpenTools | undefined

  constructor(run: WorkflowRun, source: AnswerSource, modelSteps: StepOptions | undefined) {
    this.#run = run
    this.#source = source
    this.#modelSteps = modelSteps
    this.#values = new StoredValues(run)
  }

  /** @param isContinued Whether the chat ends with an answer, which may have approved tools. */
  async execute(isContinued: boolean): Promise<void> {
    try {
      let hasEnded = isContinued && (await this.#toolsStep(0))
      for (let round = 1; !hasEnded; round++) {
        await this.#modelStep(round)
        hasEnded = await this.#toolsStep(round)
      }
    } catch (error) {
      if (this.#paused) this.#drop(this.#paused.loop, error)
      throw error
    }
  }

  /**
   * Writes the stored results of a step `tools-N` that was stopped. A crash takes back their
   * chunks, and Stop can come before the replay has written them again. It runs no tool.
   */
  async writeStoredResults(step: Step): Promise<void> {
    const open = this.#openTools
    if (open === undefined || !this.#run.isCancelled) return
    const missing = new Set<string>()
    const nameOf = callNames()
    const readResult = async (request: ToolRequest): Promise<ToolOutcome> => {
      const name = nameOf(request)
      const reading = open.steps.get(name) ?? this.#toolStep(open, name, () => null)
      const stored = await reading.catch(() => null)
      if (stored === null) return { thrown: null }
      if (!open.written.has(request.toolCallId)) missing.add(request.toolCallId)
      return this.#values.get<ToolOutcome>(stored)
    }
    const write = (chunk: UIMessageChunk) =>
      isResultChunk(chunk) && missing.has(chunk.toolCallId) && writeChunk(step, chunk)
    // The stopped phase is replayed too, so the application is neither asked nor told anything.
    const loop = await this.#newLoop(step.signal, [{}])
    try {
      await this.#replay(loop)
      await loop.runTools(write, readResult)
    } finally {
      loop.abort(new Error('the answer has been stopped'))
    }
  }

  async #modelStep(round: number): Promise<void> {
    const call = (step: Step) =>
      this.#inLoop(step, async (loop): Promise<ModelPhase> => {
        const reply = await loop.runModel((chunk) => writeChunk(step, chunk)).catch(failAsModel)
        const decided = await this.#values.put(loop.decisions.endPhase())
        return { reply: await this.#values.put(reply), decided }
      })
    this.#phases.push(await this.#run.step(`model-${round}`, call, this.#modelSteps))
  }

  /** Returns whether the answer has ended. */
  async #toolsStep(round: number): Promise<boolean> {
    const begin = (): OpenTools => {
      this.#openTools = { round, steps: new Map(), written: new Set() }
      return this.#openTools
    }
    begin()
    const phase = await this.#run.step(`tools-${round}`, (step) => {
      const open = begin()
      return this.#inLoop(step, (loop) => this.#runTools(step, loop, open))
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
      const execute = async () => this.#values.put(await request.execute())
      const stored = await this.#toolStep(open, name, execute)
      outcomes[name] = stored
      return this.#values.get<ToolOutcome>(stored)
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
      return { outcomes: '{}', decided: '{}', isLast: true, failure: storedError(error) }
    }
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

  /** Runs one phase in a loop that has run all earlier ones. */
  async #inLoop<T>({ signal }: Step, work: (loop: SdkLoop) => Promise<T>): Promise<T> {
    const paused = this.#paused
    const phases = this.#phases.length
    this.#paused = undefined
    // The work of an attempt can succeed although the attempt fails, and its loop is then ahead.
    const isUsable = paused?.phases === phases
    if (paused && !isUsable) this.#drop(paused.loop, new Error('the step is tried again'))
    const loop = isUsable ? paused.loop : await this.#newLoop(signal)
    const abort = () => this.#drop(loop, signal.reason)
    signal.addEventListener('abort', abort)
    try {
      signal.throwIfAborted()
      if (!isUsable) await this.#replay(loop)
      loop.isMuted = false
      const result = await work(loop)
      this.#paused = { loop, phases: phases + 1 }
      return result
    } catch (error) {
      this.#drop(loop, error)
      throw error
    } finally {
      signal.removeEventListener('abort', abort)
    }
  }

  /** @param further The decisions of phases that follow the stored ones. */
  async #newLoop(signal: AbortSignal, further: readonly Decided[] = []): Promise<SdkLoop> {
    const options = await this.#source.answerOptions()
    const prompt = await promptOf(await this.#source.messages(), options.tools ?? {})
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
    return new SdkLoop(options, prompt, decisions)
  }

  async #replay(loop: SdkLoop): Promise<void> {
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

  /** The application's `onAbort` is called only if the user has stopped the answer. */
  #drop(loop: SdkLoop, reason: unknown): void {
    loop.isMuted = !this.#run.isCancelled
    loop.abort(reason)
  }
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

function failAsModel(error: unknown): never {
  throw error instanceof NonRetryableError ? error : modelFailure(error)
}
