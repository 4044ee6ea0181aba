/**
 * The function of a chat's workflow: it stores the question, answers it, and stores the answer. The
 * runs of one chat share a `replaceKey`, so only one of them writes to the store at a time.
 */
import type { UIMessage } from 'ai'
import { NonRetryableError, type RunContext, type Step, UserFacingError } from '../../client.ts'
import { RpcError } from '../../core/wire/index.ts'
import type { ChatRequest } from '../ai-client/index.ts'
import {
  type AnswerBeginning,
  type AnswerDeps,
  type AnswerSource,
  AnswerSteps,
  writeChunk,
} from './answer-steps.ts'
import type {
  AnswerOptions,
  ChatKey,
  ChatOptions,
  ChatTurn,
  ChatWriter,
  StoredChat,
} from './chat-api.ts'
import { applyRequest, parseRequest } from './chat-request.ts'
import { ASKED_PREFIX, type Chats, type KeptBody, type RunInput, SAVE_STEP } from './chats.ts'
import type { EarlyEnd } from './open-answer.ts'
import type { OpenAnswers } from './open-answers.ts'
import { isForBrowser } from './prompt.ts'
import { userFacingMessage } from './provider-errors.ts'
import { lostBody, RequestBody, withoutBody } from './request-body.ts'
import type { EmptyAnswerWarning } from './time-limits.ts'

export interface ChatRunDeps extends AnswerDeps {
  readonly chats: Chats
  readonly emptyAnswer: EmptyAnswerWarning
}

type Beginning = AnswerBeginning | 'refused'

const FAILED = 'the answer of the chat failed'
/** The store gets about a minute to come back. */
const STORE_STEPS = { retries: 6 }
const EXPLAIN_STEP = { retries: 0, timeoutMs: 10_000 }
/** The error of a run is cut at this length too. */
const EXPLANATION_CHARACTERS_MAX = 1_000

export class ChatRun implements AnswerSource {
  readonly runId: string
  readonly answerId: string
  readonly #answers: OpenAnswers
  readonly #steps: AnswerSteps
  readonly #chats: Chats
  readonly #options: ChatOptions
  readonly #run: RunContext
  readonly #input: RunInput
  readonly #request: ChatRequest
  readonly #key: ChatKey
  readonly #body: RequestBody
  readonly #emptyAnswer: EmptyAnswerWarning
  /** The chat that this execution has just stored. An answer that waits does not keep it. */
  #messages: UIMessage[] | undefined
  /** The application's sentence about the failure of this answer. */
  #explanation: string | undefined

  constructor(
    { answers, chats, emptyAnswer, log, options }: ChatRunDeps,
    run: RunContext,
    input: RunInput,
  ) {
    if (run.user === undefined) throw new Error('only the transport of openChat can start a chat')
    this.runId = run.id
    this.answerId = input.answerId
    this.#answers = answers
    this.#steps = new AnswerSteps({ answers, log, options }, run, this)
    this.#chats = chats
    this.#options = options
    this.#run = run
    this.#input = input
    this.#request = JSON.parse(input.request)
    this.#key = { userId: run.user.id, chatId: this.#request.chatId }
    const origin = { request: this.#request, runId: run.id, userId: this.#userId }
    this.#body = new RequestBody(chats, origin)
    this.#emptyAnswer = emptyAnswer
  }

  async execute(): Promise<void> {
    try {
      await this.#answerAndSave()
    } catch (cause) {
      if ((cause as Error).name === 'CancelledError') throw cause
      // The user never reads the cause, which may name a key or an account.
      if (this.#explanation === undefined) throw new Error(FAILED, { cause })
      throw new UserFacingError(this.#explanation, { cause })
    }
  }

  async chooseOptions(writer: ChatWriter): Promise<AnswerOptions> {
    const { answer } = this.#options
    return typeof answer === 'function' ? answer({ ...(await this.#turn()), writer }) : answer
  }

  async messages(): Promise<UIMessage[]> {
    const known = this.#messages
    this.#messages = undefined
    if (known !== undefined) return known
    const { messages, runId } = await this.#chats.load(this.#key)
    if (runId === this.#run.id) return messages
    throw new NonRetryableError(
      `the stored chat no longer belongs to run ${this.#run.id}: it was deleted, or the store has not returned all that it was given`,
    )
  }

  /** The user who has made the request, who need not own the chat. */
  get #userId(): string {
    const { userId: owner } = this.#key
    return this.#options.ownerOf ? (this.#input.userId ?? owner) : owner
  }

  async #turn(): Promise<ChatTurn> {
    const { userData: data } = this.#input
    const id = this.#userId
    const body = this.#body.isInherited
      ? await this.#body.inheritedFrom(await this.#chats.load(this.#key))
      : this.#request.body
    return { user: data === undefined ? { id } : { id, data }, chatId: this.#key.chatId, body }
  }

  async #answerAndSave(): Promise<void> {
    const run = this.#run
    let beginning = 'refused' as Beginning
    let lacksOptionsStep = false
    let end: EarlyEnd | undefined
    let failure: unknown
    try {
      await run.shield(async (run) => {
        beginning = await run.step('question', (step) => this.#saveQuestion(step), STORE_STEPS)
        lacksOptionsStep = await this.#lacksOptionsStep(run, beginning)
      })
      if (beginning !== 'refused') await this.#steps.execute({ beginning, lacksOptionsStep })
    } catch (error) {
      end = this.#steps.endFor(error)
      failure = error
      if (!this.#steps.hasTimedOut) throw error
    } finally {
      await run.shield(async (run) => {
        const [early, isAccepted] = [end, beginning !== 'refused']
        try {
          if (early && isAccepted) await run.step('end', (step) => this.#endEarly(step, early))
        } finally {
          this.#answers.close(this, end)
        }
        if (early?.is === 'failed')
          this.#explanation = userFacingMessage(failure) ?? (await this.#explain(run, early.cause))
        if (isAccepted) await run.step(SAVE_STEP, () => this.#saveAnswer(early), STORE_STEPS)
      })
    }
  }

  /**
   * Recognises the stored runs that have gone beyond the question without the step `options`. The
   * beginning `continued` does not tell, so a further step stores the answer.
   */
  async #lacksOptionsStep(run: RunContext, beginning: Beginning): Promise<boolean> {
    if (this.#input.userId === undefined || beginning === 'new') return true
    const hasGoneOn = () => this.#messages === undefined && this.#chats.hasAnswerSteps(this.runId)
    return beginning === 'continued' && run.step('continue', hasGoneOn, STORE_STEPS)
  }

  async #endEarly(step: Step, end: EarlyEnd): Promise<void> {
    // The answer is saved even if its replay fails. Its calls then count as interrupted.
    await this.#steps.endEarly(step, end).catch(() => {})
    // A time limit does not cancel the run, so only this chunk tells the browser of it.
    if (this.#steps.hasTimedOut)
      await writeChunk(step, { type: 'finish', finishReason: 'interrupted' })
    else await writeChunk(step, { type: 'abort' })
  }

  /** If the application's hook fails, its step logs that, and the user gets the fixed sentence. */
  async #explain(run: RunContext, error: unknown): Promise<string | undefined> {
    const { onError } = this.#options
    if (onError === undefined) return undefined
    const explain = async () => {
      const text = await onError(error, await this.#turn())
      return typeof text === 'string'
        ? text.slice(0, EXPLANATION_CHARACTERS_MAX).toWellFormed()
        : ''
    }
    return (await run.step('explain', explain, EXPLAIN_STEP).catch(() => '')) || undefined
  }

  /** A refusal is the browser's mistake, so it does not fail the run. */
  async #saveQuestion(step: Step): Promise<Beginning> {
    const { id: runId } = this.#run
    const stored = await this.#chats.load(this.#key)
    let { messages } = stored
    if (stored.runId !== runId || !stored.isAnswering) {
      const { failure: _, ...chat } = withoutBody(await this.#chats.withAnswer(stored))
      if (await this.#body.isLost(stored)) return this.#refuse(step, lostBody())
      const { tools = {} } = this.#request.replies?.length
        ? await this.#steps.answerOptions(step)
        : {}
      try {
        const request = await parseRequest(this.#input.request)
        messages = applyRequest(chat, request, (call) => isForBrowser(call, tools))
      } catch (error) {
        if (!(error instanceof RpcError)) throw error
        return this.#refuse(step, error)
      }
      const answerId = lastAnswerId(messages) ?? this.answerId
      await this.#chats.save(this.#key, {
        ...chat,
        messages,
        runId,
        isAnswering: true,
        ...this.#body.fieldsAtStart(stored, answerId),
        ...(chat.endings && { endings: endingsOf(messages.slice(0, -1), chat) }),
      })
    }
    this.#messages = messages
    const continued = lastAnswerId(messages)
    await writeChunk(step, { type: 'start', messageId: continued ?? this.#input.answerId })
    return continued === undefined ? 'asked' : 'continued'
  }

  async #refuse(step: Step, error: RpcError): Promise<'refused'> {
    await writeChunk(step, { type: 'error', errorText: error.message })
    if (typeof this.#options.answer === 'function')
      this.#answers.close(this, { is: 'failed', cause: error })
    return 'refused'
  }

  async #saveAnswer(end: EarlyEnd | undefined): Promise<KeptBody | undefined> {
    const { runId } = this
    let chat = await this.#chats.load(this.#key)
    if (chat.runId === runId && chat.isAnswering) {
      const answered = await this.#chats.withAnswer(chat)
      const id = lastAnswerId(answered.messages) ?? ''
      const endings: StoredChat['endings'] = { ...chat.endings, [id]: end?.is ?? 'completed' }
      if (this.#steps.hasStepTimedOut && !hasText(answered.messages.at(-1)))
        this.#emptyAnswer.logOnce()
      chat = {
        ...withoutBody(answered),
        ...(id.startsWith(ASKED_PREFIX) && { endings }),
        ...this.#body.fieldsAtEnd(answered, end),
        ...(this.#explanation && { failure: { runId, message: this.#explanation } }),
      }
      await this.#chats.save(this.#key, chat)
    } else if (
      chat.messages.length > 0 &&
      (chat.runId === undefined || chat.isAnswering === undefined)
    )
      throw new NonRetryableError(
        'the store has returned a chat without its runId or isAnswering: store the whole value that save is given',
      )
    return this.#body.keptFor(chat)
  }
}

function lastAnswerId(messages: readonly UIMessage[]): string | undefined {
  const last = messages.at(-1)
  return last?.role === 'assistant' ? last.id : undefined
}

/** Keeps only the endings of these messages, so that a removed or continued answer has none. */
function endingsOf(
  messages: readonly UIMessage[],
  { endings = {} }: StoredChat,
): StoredChat['endings'] {
  const ids = new Set(messages.map(({ id }) => id))
  return Object.fromEntries(Object.entries(endings).filter(([id]) => ids.has(id)))
}

function hasText(message: UIMessage | undefined): boolean {
  return message?.parts.some((part) => part.type === 'text' && part.text !== '') === true
}
