/** Defines the workflow of a chat, and the functions that a browser calls. */

import { randomUUID } from 'node:crypto'
import type { ToolSet } from 'ai'
import type { OperationRefusedError, WorkflowWorker } from '../../client.ts'
import type { User } from '../../core/base/index.ts'
import type { Call } from '../../core/rpc/index.ts'
import { InvalidOptionError, ownerOfJob } from '../../core/wire/index.ts'
import { WRITTEN_FOR } from '../../jobs/workflows/workflow-defaults.ts'
import type { Node } from '../../node/app/index.ts'
import { type ChatPiece, DEFAULT_CHAT_NAME, splitText } from '../ai-client/index.ts'
import { checkAnswerOptions } from './answer-options.ts'
import type { ChatOptions } from './chat-api.ts'
import { checkChatId, checkIsCurrent, parseRequest, refusal } from './chat-request.ts'
import { ChatRun } from './chat-run.ts'
import { Chats, nextRunId, type RunInput } from './chats.ts'
import { checkSdkVersion } from './sdk-version.ts'

const CONCURRENCY = 200
const UNUSED_SIGNAL = { signal: 'asked', value: null }
/** A piece stays below the limit of a message even if each character takes three bytes. */
const PIECE_CHARACTERS = 4_000_000

/**
 * Serves chats to the application's users. Grant them `call: ['chat.*']` and
 * `jobs: ['workflow.chat']`. Each user reaches only their own chats.
 * @returns The worker of the chat's workflow.
 * @throws {UnsupportedSdkError} If the package `ai` is too old.
 * @throws {InvalidOptionError} If the store or the model is missing.
 */
export function serveChat<Tools extends ToolSet = ToolSet>(
  node: Pick<Node, 'untyped'>,
  options: ChatOptions<Tools>,
): WorkflowWorker {
  checkSdkVersion()
  return serve(node.untyped, options as unknown as ChatOptions)
}

function serve(node: Node, options: ChatOptions): WorkflowWorker {
  const { answer, concurrency = CONCURRENCY, name = DEFAULT_CHAT_NAME, queue, store } = options
  if (typeof store?.load !== 'function' || typeof store.save !== 'function')
    throw new InvalidOptionError('serveChat needs a store with the methods load and save')
  if (typeof answer !== 'function') checkAnswerOptions(answer)
  const chats = new Chats(store, node, name)

  async function load(call: Call, chatId: unknown, index: number): Promise<ChatPiece> {
    const view = await chats.view({ userId: userOf(call).id, chatId: checkChatId(chatId) })
    const json = JSON.stringify(view)
    const pieces = splitText(json, PIECE_CHARACTERS)
    const version = `${view.runId} ${view.isAnswering} ${json.length}`
    return { version, count: pieces.length, text: pieces.at(index) ?? '' }
  }

  async function send(call: Call, text: string): Promise<string> {
    const user = userOf(call)
    const request = await parseRequest(text)
    const { chatId } = request
    const input: RunInput = { request: text, userData: user.data, answerId: randomUUID() }
    const fairKey = options.fairKey?.(user) ?? user.id
    // Requests that follow the same run get the same id, so only one of them starts.
    const id = nextRunId(chatId, request.runId)
    const start = { id, user: user.id, replaceKey: chatId, fairKey }
    // The run checks this again. But by then it has cancelled the answer that another tab reads.
    const check = async () => checkIsCurrent(await chats.load({ userId: user.id, chatId }), request)
    await check()
    let run = await node.workflows.start(name, input, start).catch(ignoreTakenId)
    if (run === undefined || (!run.isNew && (await chats.hasEnded(run.id)))) {
      // If the chat is still the same, that run has ended without storing its question. Only
      // `startOrSignal` replaces an ended run atomically, and no run waits for its signal.
      await check()
      run = await node.workflows.startOrSignal(name, input, { ...start, ...UNUSED_SIGNAL })
    }
    if (run.isNew) return run.id
    throw refusal(409, 'another question of this chat waits for its answer: reload the page')
  }

  async function stop(call: Call, runId: unknown): Promise<void> {
    if (typeof runId !== 'string' || ownerOfJob(runId)?.id !== userOf(call).id)
      throw refusal(403, 'only the user who has asked can stop an answer')
    await node.workflows.get(name, runId).cancel('the user has stopped the answer')
  }

  for (const [action, target] of Object.entries({ load, send, stop }))
    node.register(`${name}.${action}`, target, { withCall: true })
  const writtenFor = { [WRITTEN_FOR]: '0.6' }
  return node.workflow(
    name,
    (run, input: RunInput) => new ChatRun({ chats, options }, run, input).execute(),
    { concurrency, queue, ...writtenFor },
  )
}

/** The queue refuses the id of a run that it has pruned within the last minutes. */
function ignoreTakenId(error: unknown): undefined {
  if ((error as OperationRefusedError).errorCode !== 'id_taken') throw error
}

function userOf({ caller }: Call): User {
  if (caller.user !== undefined) return caller.user
  throw refusal(401, 'a chat belongs to a user: log in, and give the node `authenticate` or `jwt`')
}
