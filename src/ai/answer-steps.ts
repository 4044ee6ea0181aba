/**
 * Runs the SDK's loop as the steps of a workflow. The step `model-N` makes one model call and
 * stores its reply. The step `tools-N` follows it, and has an inner step for each tool call.
 *
 * The loop lives in memory from one step to the next. After a failed attempt, a suspension or a
 * crash, a new loop is given the stored replies and results, and so arrives at the same place.
 */
import type { UIMessage, UIMessageChunk } from 'ai'
import { encodeChunk } from '../ai-client/index.ts'
import type { Step, StepOptions, WorkflowRun } from '../client/index.ts'
import { restoredError, type StoredError, storedError } from '../wire/index.ts'
import type { AnswerOptions } from './chat-api.ts'
import type { ModelPart } from './model-reply.ts'
import { promptOf } from './prompt.ts'
import { modelFailure } from './provider-errors.ts'
import { SdkLoop, type ToolRequest } from './sdk-loop.ts'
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
}

/** The result of a step `tools-N`. */
interface ToolsPhase {
  /** The {@link ToolOutcome} of each call, by the name of its inner step. */
  readonly outcomes: StoredValue
  readonly isLast: boolean
  /** The step does not throw it, because that would take back the results of its tools. */
  readonly failure?: StoredError
}

type Outcomes = Record<string, StoredValue>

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

  async #modelStep(round: number): Promise<void> {
    const call = (step: Step) =>
      this.#inLoop(step, async (loop): Promise<ModelPhase> => {
        const reply = await loop.runModel((chunk) => writeChunk(step, chunk)).catch(failAsModel)
        return { reply: await this.#values.put(reply) }
      })
    this.#phases.push(await this.#run.step(`model-${round}`, call, this.#modelSteps))
  }

  /** Returns whether the answer has ended. */
  async #toolsStep(round: number): Promise<boolean> {
    const phase = await this.#run.step(`tools-${round}`, (step) =>
      this.#inLoop(step, (loop) => this.#runTools(step, loop, round)),
    )
    if (phase.failure !== undefined) throw restoredError(phase.failure)
    this.#phases.push(phase)
    return phase.isLast
  }

  async #runTools(step: Step, loop: SdkLoop, round: number): Promise<ToolsPhase> {
    const outcomes: Outcomes = {}
    const nameOf = callNames()
    const runTool = async (request: ToolRequest) => {
      const name = nameOf(request)
      const execute = async () => this.#values.put(await request.execute())
      const stored = await this.#run.step(`tool-${round}-${name}`, execute, { retries: 0 })
      outcomes[name] = stored
      return this.#values.get<ToolOutcome>(stored)
    }
    try {
      const isLast = await loop.runTools((chunk) => writeChunk(step, chunk), runTool)
      return { outcomes: await this.#values.put(isLast ? {} : outcomes), isLast }
    } catch (error) {
      step.signal.throwIfAborted()
      return { outcomes: '{}', isLast: true, failure: storedError(error) }
    }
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

  async #newLoop(signal: AbortSignal): Promise<SdkLoop> {
    const options = await this.#source.answerOptions()
    const prompt = await promptOf(await this.#source.messages(), options.tools ?? {})
    signal.throwIfAborted()
    return new SdkLoop(options, prompt, this.#phases.length > 0)
  }

  async #replay(loop: SdkLoop): Promise<void> {
    const skip = () => {}
    for (const phase of this.#phases) {
      if ('reply' in phase) {
        await loop.runModel(skip, await this.#values.get<ModelPart[]>(phase.reply))
        continue
      }
      const outcomes = await this.#values.get<Outcomes>(phase.outcomes)
      const nameOf = callNames()
      await loop.runTools(skip, async (request) => {
        const stored = outcomes[nameOf(request)]
        if (stored !== undefined) return this.#values.get<ToolOutcome>(stored)
        throw new Error(`tool ${request.toolName} has changed, so the answer cannot be continued`)
      })
    }
    loop.isMuted = false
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

function failAsModel(error: unknown): never {
  throw modelFailure(error)
}
