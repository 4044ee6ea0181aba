/**
 * Records what the application's approvals, repairs and refinements have decided, and gives a
 * replay the same decisions. Asked again, they could decide otherwise, for example because a budget
 * is now spent.
 */
import {
  InvalidToolInputError,
  type StopCondition,
  type ToolCallRepairFunction,
  type ToolSet,
} from 'ai'
import type { AnswerOptions } from './chat-api.ts'
import { outcomeOf, resultOf, type ToolOutcome } from './tool-outcome.ts'

/** The decisions of one phase, by their kind and the id or number of their tool call. */
export type Decided = Record<string, unknown>

/** Makes a decision of the first phase, and may store it at once. */
export type KeepDecision = (decide: () => unknown) => unknown

interface OfCall {
  readonly toolCallId: string
}

const NO_APPROVAL = 'not-applicable'

export class Decisions {
  readonly #stored: readonly Decided[]
  readonly #keepFirst: KeepDecision | undefined
  #phase = 0
  #made: Decided = {}
  /** The SDK tells a refinement no id, but it refines the calls of a phase one after another. */
  #refinements = 0

  /** @param stored The decisions of the phases that the loop replays. */
  constructor(stored: readonly Decided[], keepFirst?: KeepDecision) {
    this.#stored = stored
    this.#keepFirst = keepFirst
  }

  get isReplay(): boolean {
    return this.#replayed !== undefined
  }

  /** Call it after each phase. It returns the new decisions of that phase. */
  endPhase(): Decided {
    const made = this.#made
    this.#made = {}
    this.#refinements = 0
    this.#phase++
    return made
  }

  /** Returns options that decide through this object. */
  applyTo(options: AnswerOptions): AnswerOptions {
    const { stopWhen = [], tools = {} } = options
    const repair = options.repairToolCall ?? options.experimental_repairToolCall
    const entries = Object.entries(tools).map(([name, tool]) => [name, this.#tool(tool)])
    return {
      ...options,
      ...(options.tools && { tools: Object.fromEntries(entries) }),
      toolApproval: this.#toolApproval(options),
      repairToolCall: (event) => this.#repair(repair, event),
      experimental_refineToolInput: this.#refiners(options),
      // A phase is replayed only if the answer has gone on after it.
      stopWhen: [stopWhen].flat().map(
        (isMet): StopCondition<ToolSet> =>
          (state) =>
            !this.isReplay && isMet(state),
      ),
    }
  }

  get #replayed(): Decided | undefined {
    return this.#stored[this.#phase]
  }

  #toolApproval({ toolApproval = {}, tools = {} }: AnswerOptions) {
    if (typeof toolApproval === 'function') {
      const approve: typeof toolApproval = (event) =>
        this.#approval(event.toolCall, () => toolApproval(event))
      return approve
    }
    const rules = {}
    for (const name of Object.keys(tools)) {
      const rule: unknown = Object.hasOwn(toolApproval, name) ? toolApproval[name] : undefined
      const approve = (input: unknown, call: OfCall) =>
        this.#approval(call, () => (typeof rule === 'function' ? rule(input, call) : rule))
      // Without a rule, the SDK asks the tool's `needsApproval`. A replay must not get that far.
      const get = () => (rule == null && !this.isReplay ? undefined : approve)
      Object.defineProperty(rules, name, { enumerable: true, get })
    }
    return rules
  }

  #tool(tool: ToolSet[string]) {
    const { needsApproval: rule } = tool
    if (!rule) return tool
    const needsApproval = async (input: never, call: OfCall) => {
      const decide = async () =>
        rule === true || (await rule(input, call as never)) ? 'user-approval' : NO_APPROVAL
      return (await this.#approval(call, decide)) !== NO_APPROVAL
    }
    // A spread alone would lose the definition of a tool that calls others.
    const { experimental_toolCaller } = Object(tool)
    return { ...tool, needsApproval, experimental_toolCaller }
  }

  async #approval<Status>({ toolCallId }: OfCall, decide: () => Status): Promise<Awaited<Status>> {
    return ((await this.#decide(`approval ${toolCallId}`, decide)) ?? NO_APPROVAL) as never
  }

  /** The user and the model read the error of a repair, as they read that of a tool. */
  async #repair(
    repair: ToolCallRepairFunction<ToolSet> | undefined,
    event: Parameters<ToolCallRepairFunction<ToolSet>>[0],
  ): ReturnType<ToolCallRepairFunction<ToolSet>> {
    const decide = () =>
      repair &&
      outcomeOf(
        () => repair(event),
        () => {},
      )
    const outcome = await this.#decide(`repair ${event.toolCall.toolCallId}`, decide)
    return (resultOf((outcome ?? {}) as ToolOutcome) ?? null) as never
  }

  #refiners({ experimental_refineToolInput: given = {} }: AnswerOptions) {
    const entries = Object.entries(given).map(([toolName, refine]) => [
      toolName,
      refine && ((input: unknown) => this.#refine(toolName, input, () => refine(input))),
    ])
    return Object.fromEntries(entries)
  }

  /** The user and the model read the error of a refinement too. */
  async #refine(toolName: string, input: unknown, refine: () => unknown): Promise<unknown> {
    const decide = () => outcomeOf(refine, () => {})
    const key = `refinement ${toolName} ${++this.#refinements}`
    // Nothing is stored for a phase that was stopped, and the SDK must still arrive at its tools.
    const outcome = ((await this.#decide(key, decide)) ?? (await decide())) as ToolOutcome
    // The SDK asks for a repair only if the error is of this class.
    if ('error' in outcome && outcome.error.name === 'AI_InvalidToolInputError') {
      const details = { toolName, toolInput: JSON.stringify(input), cause: undefined }
      throw Object.assign(new InvalidToolInputError(details), outcome.error)
    }
    return revivedLike(input, resultOf(outcome))
  }

  async #decide(key: string, decide: () => unknown): Promise<unknown> {
    if (this.#replayed !== undefined) return this.#replayed[key]
    const keep = this.#phase === 0 ? this.#keepFirst : undefined
    const decision = await (keep ? keep(decide) : decide())
    this.#made[key] = decision
    return decision
  }
}

/** Restores the dates and other objects that a schema has put into an input, and JSON has lost. */
function revivedLike(parsed: unknown, stored: unknown): unknown {
  if (typeof parsed !== 'object' || parsed === null) return stored
  if (parsed instanceof Date && typeof stored === 'string') return new Date(stored)
  if (Array.isArray(parsed) && Array.isArray(stored))
    return stored.map((item, at) => revivedLike(parsed[at], item))
  if (isPlain(parsed) && isPlain(stored))
    return Object.fromEntries(
      Object.entries(stored).map(([name, value]) => [name, revivedLike(parsed[name], value)]),
    )
  const isJson = typeof stored === 'string' || isPlain(stored)
  return isJson && JSON.stringify(parsed) === JSON.stringify(stored) ? parsed : stored
}

function isPlain(value: unknown): value is Record<string, unknown> {
  return value != null && Object.getPrototypeOf(value) === Object.prototype
}
