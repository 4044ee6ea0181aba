/**
 * Checks a browser's request, and applies it to the stored chat. A browser can add only messages of
 * the user, and replies to what the model has really asked.
 */
import { isDeepStrictEqual } from 'node:util'
import { safeValidateUIMessages, type UIMessage } from 'ai'
import { RpcError } from '../../core/wire/index.ts'
import { type ChatRequest, isToolPart, type ToolPart, type ToolReply } from '../ai-client/index.ts'
import type { StoredChat } from './chat-api.ts'

const CHAT_ID_CHARACTERS_MAX = 128
const STALE = 'the chat has changed since this page loaded it: reload the page'
/** Other fields reach the provider, where they could set a role or name a file of the account. */
const PART_FIELDS = {
  text: ['type', 'text', 'state'],
  file: ['type', 'mediaType', 'filename', 'url'],
  data: ['type', 'id', 'data'],
}

/** Returns whether the browser may give the result of a call. */
type MayAnswer = (call: ToolPart) => boolean

/** Returns an error whose message reaches the browser as it is. */
export function refusal(code: 400 | 401 | 403 | 409 | 429, message: string): RpcError {
  return new RpcError({ code, message, details: null })
}

export function checkChatId(id: unknown): string {
  if (typeof id === 'string' && id !== '' && id.length <= CHAT_ID_CHARACTERS_MAX) return id
  throw refusal(400, `the id of a chat must be a text of 1 to ${CHAT_ID_CHARACTERS_MAX} characters`)
}

export async function parseRequest(text: unknown): Promise<ChatRequest> {
  let request: ChatRequest | undefined
  try {
    request = JSON.parse(text as string)
  } catch {
    // The next check refuses it.
  }
  const { messages, replies } = request ?? {}
  if (!request || !Array.isArray(messages) || !Array.isArray(replies) || !replies.every(isReply))
    throw refusal(400, 'this is not a request of a chat: use the transport of openChat')
  checkChatId(request.chatId)
  if (messages.length === 0) return request
  const checked = await safeValidateUIMessages({ messages })
  if (checked.success && checked.data.every(isQuestion))
    return { ...request, messages: checked.data }
  throw refusal(
    400,
    'a browser can add only messages of the user, with texts, data and files that have a valid URL, and without providerMetadata or providerReference',
  )
}

function isQuestion({ parts, role }: UIMessage): boolean {
  return role === 'user' && parts.every(isPartOfQuestion)
}

function isPartOfQuestion(part: UIMessage['parts'][number]): boolean {
  const hasOnly = (fields: string[]) => Object.keys(part).every((key) => fields.includes(key))
  if (part.type === 'text') return hasOnly(PART_FIELDS.text)
  if (part.type === 'file') return hasOnly(PART_FIELDS.file) && URL.canParse(part.url)
  return part.type.startsWith('data-') && hasOnly(PART_FIELDS.data)
}

function isReply(value: unknown): boolean {
  const { approval, result, toolCallId } = Object(value) as ToolReply
  const { approved, reason = '' } = Object(approval)
  const isApproval = typeof approved === 'boolean' && typeof reason === 'string'
  const isResult = 'output' in Object(result) || typeof Object(result).errorText === 'string'
  return (
    typeof toolCallId === 'string' &&
    (approval === undefined || isApproval) &&
    (result === undefined || isResult)
  )
}

export function checkIsCurrent(chat: StoredChat, request: ChatRequest): void {
  if ((chat.runId ?? null) !== request.runId) throw refusal(409, STALE)
}

/**
 * Returns the messages with which the next answer begins.
 * @throws {RpcError} If the request does not fit the chat.
 */
export function applyRequest(
  chat: StoredChat,
  request: ChatRequest,
  mayAnswer: MayAnswer,
): UIMessage[] {
  checkIsCurrent(chat, request)
  const { after, replies } = request
  const count = chat.messages.findIndex(({ id }) => id === after) + 1
  const kept = chat.messages.slice(0, count)
  const dropped = chat.messages.slice(count)
  if ((count === 0 && after !== null) || !mayDrop(dropped, request)) throw refusal(409, STALE)
  for (const reply of replies) kept.push(withReply(kept.pop(), reply, mayAnswer))
  const messages = [...kept, ...request.messages]
  // A browser may repeat a decision about an earlier answer, but that must have no effect.
  const hasReplied = !isDeepStrictEqual(kept.at(-1), chat.messages[count - 1])
  if (dropped.length > 0 && (hasReplied || messages.at(-1)?.parts.some(isDecidedCall)))
    throw refusal(
      409,
      'later messages have superseded this tool call: reload the page, and ask again',
    )
  if (messages.length === 0) throw refusal(400, 'the chat has no message to answer')
  if (new Set(messages.map(({ id }) => id)).size < messages.length)
    throw refusal(400, 'two messages of the chat have the same id')
  return messages
}

/** Only an edit and a regeneration drop more than the last question and its answer. */
function mayDrop([first, ...later]: readonly UIMessage[], request: ChatRequest): boolean {
  const [added] = request.messages
  if (first === undefined || added?.id === first.id) return true
  if (request.replaces && added === undefined) return true
  return (
    request.mayDropLastTurn === true &&
    later.every(({ role }) => role !== 'user') &&
    (first.role === 'user' || later.length === 0)
  )
}

function isDecidedCall(part: UIMessage['parts'][number]): boolean {
  return isToolPart(part) && part.state === 'approval-responded'
}

function withReply(
  message: UIMessage | undefined,
  reply: ToolReply,
  mayAnswer: MayAnswer,
): UIMessage {
  const parts = message?.parts ?? []
  const at = parts.findLastIndex((part) => isToolPart(part) && part.toolCallId === reply.toolCallId)
  const call = at < 0 ? undefined : replied(parts[at] as ToolPart, reply, mayAnswer)
  if (message !== undefined && call !== undefined)
    return { ...message, parts: parts.with(at, call) }
  throw refusal(403, 'the model has not asked the browser for this approval or result')
}

/** Returns undefined if the call does not wait for this reply. */
function replied(asked: ToolPart, { approval, result }: ToolReply, mayAnswer: MayAnswer) {
  let call = asked
  if (approval !== undefined) {
    const { approved, id, reason } = approval
    if (call.approval?.id !== id) return undefined
    if (call.state === 'approval-requested') {
      const decided = { ...call.approval, approved, ...(reason !== undefined && { reason }) }
      call = { ...call, state: 'approval-responded', approval: decided }
    }
    // A browser repeats its decision for as long as the call has no result.
    else if (call.approval.approved !== approved) return undefined
  }
  if (result === undefined) return call
  const isOpen =
    call.state === 'input-available' ||
    (call.state === 'approval-responded' && call.approval.approved)
  if (!mayAnswer(call) || !isOpen || call.providerExecuted) return undefined
  return (
    'output' in result
      ? { ...call, state: 'output-available', output: result.output }
      : { ...call, state: 'output-error', errorText: result.errorText }
  ) as ToolPart
}
