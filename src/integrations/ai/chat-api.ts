/** The types with which an application describes its chat. */
import type {
  convertToModelMessages,
  streamText,
  ToolSet,
  UIMessage,
  UIMessageChunk,
  UIMessageStreamOptions,
} from 'ai'
import type {
  QueueOptions,
  Step,
  StepLimits,
  StepOptions,
  Tags,
  WorkflowWorker,
} from '../../client.ts'
import type { User } from '../../core/base/index.ts'

export interface ChatOptions<Tools extends ToolSet = ToolSet> {
  readonly store: ChatStore
  /**
   * The model, its tools and the other options of `streamText`, or a function that chooses them for
   * each answer. The function is called once on each replica that works on the answer.
   */
  readonly answer:
    | AnswerOptions<Tools>
    | ((turn: AnswerTurn) => AnswerOptions<Tools> | PromiseLike<AnswerOptions<Tools>>)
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
  /**
   * Returns the tags of the runs that answer a user. The browser has chosen `chatId`, so do not
   * take a tenant or a customer from it without a check.
   */
  readonly tags?:
    | ((user: User, chatId: string) => Tags | undefined | PromiseLike<Tags | undefined>)
    | undefined
  /**
   * Returns the id under which a chat is stored and its runs are started, such as that of the
   * user's team, or undefined to refuse the user. By default it is the user's id. The node's
   * `canFollow` must ask the `canFollow` of the chat's worker.
   */
  readonly ownerOf?:
    | ((user: User, chatId: string) => string | undefined | PromiseLike<string | undefined>)
    | undefined
  /**
   * Returns what the user reads about an answer that has failed for good, also after a reload. For
   * undefined, they get a fixed sentence. It is not asked about a `UserFacingError`.
   */
  readonly onError?:
    | ((error: unknown, turn: ChatTurn) => string | undefined | PromiseLike<string | undefined>)
    | undefined
  /**
   * Returns the wait that the error of a model call asks for, or undefined to look for the usual
   * forms. Such a wait uses no retry, and pauses the limit of `modelSteps`.
   */
  readonly retryAfterMs?: ((error: unknown) => number | undefined) | undefined
}

/** The worker of a chat's workflow. */
export interface ChatWorker extends WorkflowWorker {
  /**
   * Adds a question to a chat, after any answer that is under way. It resolves with the answer when
   * that is complete or waits for an approval.
   * @throws {NonRetryableError} If the answer has failed, was stopped or has been replaced.
   * @throws {RpcError} With code 409 if an earlier answer waits for an approval.
   */
  ask(question: ChatQuestion): Promise<UIMessage>
  /**
   * Asks as a step of a run or a branch. While an earlier answer waits for an approval, the run
   * sleeps, and uses no retry and no permit. Call it outside of other steps.
   * @throws {StepFailedError} If the answer has failed, was stopped or has been replaced.
   */
  askInRun(
    run: {
      step(
        name: string,
        work: (step: Pick<Step, 'idempotencyKey' | 'signal'>) => unknown,
        options?: StepOptions<StepLimits>,
      ): Promise<unknown>
      sleep(name: string, ms: number): Promise<void>
    },
    name: string,
    question: Omit<ChatQuestion, 'signal'>,
    options?: StepOptions<StepLimits>,
  ): Promise<UIMessage>
  /**
   * Returns whether a job is a run of a chat that the user owns or shares. Pass it as the node's
   * `canFollow`. It returns false for the jobs of other queues.
   */
  canFollow(user: User, job: { readonly queue: string; readonly id: string }): Promise<boolean>
}

/** A question that the server asks in the name of a user. */
export interface ChatQuestion {
  readonly user: User
  readonly chatId: string
  readonly text: string
  /** The function `answer` gets this JSON value. */
  readonly body?: unknown
  /** They are added to the tags of the chat, for this answer. */
  readonly tags?: Tags | undefined
  /** A chat takes one question under each key, and a repetition gets its answer. */
  readonly idempotencyKey?: string | undefined
  /** Aborting this signal stops waiting. It does not stop the answer. */
  readonly signal?: AbortSignal | undefined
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
> & {
  readonly tools?: Tools
  /** Called exactly once, when this process no longer needs these options for the answer. */
  readonly onClose?: (() => unknown) | undefined
} & Pick<NonNullable<Parameters<typeof convertToModelMessages>[1]>, 'convertDataPart'> &
  Pick<UIMessageStreamOptions<UIMessage>, 'messageMetadata' | 'sendReasoning' | 'sendSources'>

/** The question or reply that an answer follows. */
export interface ChatTurn {
  /** The user as they were logged in when they asked. */
  readonly user: User
  readonly chatId: string
  /**
   * The `body` that the browser has passed to `sendMessage`. Nothing has checked it. An answer
   * keeps it after an approval or a result from the same user, unless that has a `body` of its own.
   */
  readonly body: unknown
}

/** What the function `answer` receives. */
export interface AnswerTurn extends ChatTurn {
  readonly writer: ChatWriter
}

/** Adds parts to an answer, from the function `answer`, a tool or a callback. */
export interface ChatWriter {
  /** A part that comes after the end of the answer is dropped. */
  write(part: WrittenPart): void
}

/** A data part, a source, a file or the metadata of the message. */
export type WrittenPart = Extract<
  UIMessageChunk,
  { type: `data-${string}` | 'source-url' | 'source-document' | 'file' | 'message-metadata' }
>

/** Two users can choose the same `chatId`, so a store must use both members. */
export interface ChatKey {
  /** The id of the user, or what `ownerOf` has returned. */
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
  /** A stored chat may have the `body` of a request. It is removed at the end of that answer. */
  readonly body?:
    | {
        readonly value: unknown
        readonly userId: string
        readonly runId: string
        readonly answerId: string
      }
    | undefined
  /** It says which run has the `body` of the latest answer, while that answer can be continued. */
  readonly bodyInRun?:
    | {
        readonly userId: string
        readonly runId: string
        readonly answerId: string
        /** The earlier run that has the body, if the run `runId` has inherited it. */
        readonly heldBy?: string
      }
    | undefined
  /** How the answers to the questions of `ask` have ended, by the ids of their messages. */
  readonly endings?: Readonly<Record<string, 'completed' | 'failed' | 'stopped'>> | undefined
  /** What the user reads about the failure of a run. It counts only while that is the latest. */
  readonly failure?: { readonly runId: string; readonly message: string } | undefined
}

/** The application's table of chats. The runs of one chat take turns, and nothing else saves it. */
export interface ChatStore {
  /** Returns what `save` was last given, or undefined for a new chat. */
  load(key: ChatKey): StoredChat | undefined | PromiseLike<StoredChat | undefined>
  save(key: ChatKey, chat: StoredChat): unknown
}
