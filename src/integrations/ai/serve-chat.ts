/** Defines the workflow of a chat, and the functions that a browser calls. */

import type { ToolSet } from 'ai'
import type { User } from '../../core/base/index.ts'
import type { Call } from '../../core/rpc/index.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import { lifecycleOf, type Node } from '../../node/app/index.ts'
import { DEFAULT_CHAT_NAME } from '../ai-client/index.ts'
import { checkAnswerOptions } from './answer-options.ts'
import { askInRun } from './ask-in-run.ts'
import type { ChatOptions, ChatQuestion, ChatWorker } from './chat-api.ts'
import { refusal } from './chat-request.ts'
import { ChatRun } from './chat-run.ts'
import { ChatService } from './chat-service.ts'
import { Chats, type RunInput } from './chats.ts'
import { OpenAnswers } from './open-answers.ts'
import { checkSdkVersion } from './sdk-version.ts'
import { EmptyAnswerWarning } from './time-limits.ts'

const CONCURRENCY = 200

/**
 * Serves chats to the application's users. Grant them `call: ['chat.*']` and
 * `jobs: ['workflow.chat']`. Each user reaches only their own chats, unless `ownerOf` shares them.
 * @returns The worker of the chat's workflow.
 * @throws {UnsupportedSdkError} If the package `ai` is too old.
 * @throws {InvalidOptionError} If the store or the model is missing.
 */
export function serveChat<Tools extends ToolSet = ToolSet>(
  node: Pick<Node, 'untyped'>,
  options: ChatOptions<Tools>,
): ChatWorker
export function serveChat(node: Pick<Node, 'untyped'>, options: object): ChatWorker {
  checkSdkVersion()
  if (typeof node?.untyped?.register !== 'function')
    throw new InvalidOptionError(
      'serveChat needs a node, because browsers call its functions. On a serverless host, call it in the setup of createNextNode',
    )
  return serve(node.untyped, options as ChatOptions)
}

function serve(node: Node, options: ChatOptions): ChatWorker {
  const { answer, concurrency = CONCURRENCY, name = DEFAULT_CHAT_NAME, queue, store } = options
  if (typeof store?.load !== 'function' || typeof store.save !== 'function')
    throw new InvalidOptionError('serveChat needs a store with the methods load and save')
  if (typeof answer !== 'function') checkAnswerOptions(answer)
  if (options.tags !== undefined && typeof options.tags !== 'function')
    throw new InvalidOptionError(
      'the option tags of serveChat must be a function, as in (user) => ({ customer: user.id })',
    )
  const chats = new Chats(store, node, name)
  const service = new ChatService(node, name, chats, options)
  const { cleanUps, log } = lifecycleOf(node)
  // Fixed options have opened nothing for one answer.
  const abortsMovedAnswers = typeof answer === 'function'
  const answers = new OpenAnswers({ runs: chats, log, abortsMovedAnswers })
  const functions = {
    load: async (call: Call, chatId: unknown, index: number) =>
      service.load(userOf(call), chatId, index),
    send: async (call: Call, text: string) => service.send(userOf(call), text),
    stop: async (call: Call, runId: unknown) => service.stop(userOf(call), runId),
  }
  for (const [action, target] of Object.entries(functions))
    node.register(`${name}.${action}`, target, { withCall: true })
  const deps = { answers, chats, emptyAnswer: new EmptyAnswerWarning(log, name), log, options }
  const worker = node.workflow(
    name,
    (run, input: RunInput) => new ChatRun(deps, run, input).execute(),
    // A chat relies on having one run for each id.
    { concurrency, queue: { ...queue, keepFailedRuns: queue?.keepFailedRuns ?? false } },
  )
  const closeAnswers = () => answers.closeAll()
  cleanUps.add(closeAnswers)
  const stopWorker = worker.stop.bind(worker)
  // A scope that is replaced stops this very object.
  return Object.assign(worker, {
    ask: (question: ChatQuestion) => service.ask(question),
    askInRun: askInRun.bind(null, service),
    canFollow: service.canFollow.bind(service),
    async stop() {
      await stopWorker()
      await closeAnswers()
      cleanUps.delete(closeAnswers)
    },
  })
}

function userOf({ caller }: Call): User {
  if (caller.user !== undefined) return caller.user
  throw refusal(401, 'a chat belongs to a user: log in, and give the node `authenticate` or `jwt`')
}
