/**
 * The function of a chat's workflow: it stores the question, answers it, and stores the answer. The
 * runs of one chat share a `replaceKey`, so only one of them writes to the store at a time.
 */
import type { UIMessage } from 'ai'
import { NonRetryableError, type Step, type WorkflowRun } from '../../client.ts'
import { RpcError } from '../../core/wire/index.ts'
import type { ChatRequest } from '../ai-client/index.ts'
import { answerOptionsFor } from './answer-options.ts'
import { type AnswerSource, AnswerSteps, writeChunk } from './answer-steps.ts'
import type { AnswerOptions, ChatKey, ChatOptions } from './chat-api.ts'
import { applyRequest, parseRequest } from './chat-request.ts'
import type { Chats, RunInput } from './chats.ts'
import { isForBrowser } from './prompt.ts'

export interface ChatRunDeps {
  readonly chats: Chats
  readonly options: ChatOptions
}

type Beginning = 'refused' | 'new' | 'continued'

/** The store gets about a minute to come back. */
const STORE_STEPS = { retries: 6 }

export class ChatRun implements AnswerSource {
  readonly #chats: Chats
  readonly #options: ChatOptions
  readonly #run: WorkflowRun
  readonly #input: RunInput
  readonly #request: ChatRequest
  readonly #key: ChatKey
  /** These are set if this execution has already needed them. */
  #messages: UIMessage[] | undefined
  #answerOptions: AnswerOptions | undefined

  constructor({ chats, options }: ChatRunDeps, run: WorkflowRun, input: RunInput) {
    if (run.user === undefined) throw new Error('only the transport of openChat can start a chat')
    this.#chats = chats
    this.#options = options
    this.#run = run
    this.#input = input
    this.#request = JSON.parse(input.request)
    this.#key = { userId: run.user.id, chatId: this.#request.chatId }
  }

  async execute(): Promise<void> {
    try {
      await this.#answerAndSave()
    } catch (cause) {
      if ((cause as Error).name === 'CancelledError') throw cause
      // The user can read this message, but not its cause, which may name a key or an account.
      throw new Error('the answer failed, and the log of the server says why', { cause })
    }
  }

  async answerOptions(): Promise<AnswerOptions> {
    const { chatId, userId: id } = this.#key
    const { userData: data } = this.#input
    const user = data === undefined ? { id } : { id, data }
    const turn = { user, chatId, body: this.#request.body }
    this.#answerOptions ??= await answerOptionsFor(this.#options, turn)
    return this.#answerOptions
  }

  async messages(): Promise<UIMessage[]> {
    if (this.#messages !== undefined) return this.#messages
    const { messages, runId } = await this.#chats.load(this.#key)
    if (runId === this.#run.id) return messages
    throw new NonRetryableError(
      `the stored chat no longer belongs to run ${this.#run.id}: it was deleted, or the store has not returned all that it was given`,
    )
  }

  async #answerAndSave(): Promise<void> {
    const run = this.#run
    let beginning = 'refused' as Beginning
    let isWhole = false
    const steps = new AnswerSteps(run, this, this.#options.modelSteps)
    try {
      await run.shield(async (run) => {
        beginning = await run.step('question', (step) => this.#saveQuestion(step), STORE_STEPS)
      })
      if (beginning === 'refused') return
      await steps.execute(beginning === 'continued')
      isWhole = true
    } finally {
      if (beginning !== 'refused')
        await run.shield(async (run) => {
          if (!isWhole) await run.step('end', (step) => endEarly(step, steps))
          await run.step('save', () => this.#saveAnswer(), STORE_STEPS)
        })
    }
  }

  /** A refusal is the browser's mistake, so it does not fail the run. */
  async #saveQuestion(step: Step): Promise<Beginning> {
    const { id: runId } = this.#run
    const stored = await this.#chats.load(this.#key)
    let { messages } = stored
    if (stored.runId !== runId || !stored.isAnswering) {
      const chat = await this.#chats.withAnswer(stored)
      const { tools = {} } = this.#request.replies?.length ? await this.answerOptions() : {}
      try {
        const request = await parseRequest(this.#input.request)
        messages = applyRequest(chat, request, (call) => isForBrowser(call, tools))
      } catch (error) {
        if (!(error instanceof RpcError)) throw error
        await writeChunk(step, { type: 'error', errorText: error.message })
        return 'refused'
      }
      await this.#chats.save(this.#key, { ...chat, messages, runId, isAnswering: true })
    }
    this.#messages = messages
    const last = messages.at(-1)
    const continued = last?.role === 'assistant' ? last.id : undefined
    await writeChunk(step, { type: 'start', messageId: continued ?? this.#input.answerId })
    return continued === undefined ? 'new' : 'continued'
  }

  async #saveAnswer(): Promise<void> {
    const chat = await this.#chats.load(this.#key)
    if (chat.runId === this.#run.id && chat.isAnswering)
      await this.#chats.save(this.#key, await this.#chats.withAnswer(chat))
    else if (
      chat.messages.length > 0 &&
      (chat.runId === undefined || chat.isAnswering === undefined)
    )
      throw new NonRetryableError(
        'the store has returned a chat without its runId or isAnswering: store the whole value that save is given',
      )
  }
}

async function endEarly(step: Step, steps: AnswerSteps): Promise<void> {
  // The answer is saved even if its replay fails. Its calls then count as interrupted.
  await steps.writeStoredResults(step).catch(() => {})
  await writeChunk(step, { type: 'abort' })
}
