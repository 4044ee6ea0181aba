/** The types with which an application describes its chat. */
import type { streamText, ToolSet, UIMessage, UIMessageStreamOptions } from 'ai'
import type { QueueOptions, StepOptions } from '../../client.ts'
import type { User } from '../../core/base/index.ts'

export interface ChatOptions<Tools extends ToolSet = ToolSet> {
  readonly store: ChatStore
  /**
   * The model, its tools and the other options of `streamText`, or a function that chooses them for
   * each answer. The function is called again if the answer is retried or moves to another worker.
   */
  readonly answer:
    | AnswerOptions<Tools>
    | ((turn: ChatTurn) => AnswerOptions<Tools> | PromiseLike<AnswerOptions<Tools>>)
  /** The name of the workflow, and the prefix of its functions. The default is `chat`. */
  readonly name?: string | undefined
  /** The `retries`, `timeoutMs` and `limit` of each call of the model. */
  readonly modelSteps?: StepOptions | undefined
  /** How many answers this node writes at the same time. The default is 200. */
  readonly concurrency?: number | undefined
  /** The options of the workflow's queue, such as `maxOpenPerKey`. */
  readonly queue?: QueueOptions | undefined
  /** Returns the key under which a user's answers take turns. By default it is the user's id. */
  readonly fairKey?: ((user: User) => string) | undefined
}

/** The options of `streamText` that the chat sets itself, or that a replay could not repeat. */
export const OWN_OPTIONS = [
  'abortSignal',
  'experimental_steering',
  'maxRetries',
  'messages',
  'prompt',
  'streamRetries',
] as const

/**
 * The options of `streamText`, and those of `toUIMessageStream` that choose what the browser gets.
 * `stopWhen` is 20 steps by default.
 */
export type AnswerOptions<Tools extends ToolSet = ToolSet> = Omit<
  Parameters<typeof streamText<Tools>>[0],
  (typeof OWN_OPTIONS)[number] | 'tools'
> & { readonly tools?: Tools } & Pick<
    UIMessageStreamOptions<UIMessage>,
    'messageMetadata' | 'sendReasoning' | 'sendSources'
  >

/** The question or reply that an answer follows. */
export interface ChatTurn {
  /** The user as they were logged in when they asked. */
  readonly user: User
  readonly chatId: string
  /** The `body` that the browser has passed to `sendMessage`. Nothing has checked it. */
  readonly body: unknown
}

/** Two users can choose the same `chatId`, so a store must use both members. */
export interface ChatKey {
  readonly userId: string
  readonly chatId: string
}

/** A JSON value. A chat from before the use of `serveChat` needs only its `messages`. */
export interface StoredChat {
  readonly messages: UIMessage[]
  /** The run of the latest answer. */
  readonly runId?: string | undefined
  /** It is true until that answer has been added to the messages. */
  readonly isAnswering?: boolean | undefined
}

/** The application's table of chats. The runs of one chat take turns, and nothing else saves it. */
export interface ChatStore {
  /** Returns what `save` was last given, or undefined for a new chat. */
  load(key: ChatKey): StoredChat | undefined | PromiseLike<StoredChat | undefined>
  save(key: ChatKey, chat: StoredChat): unknown
}
