/** Tracks what the server has of a chat, so that a request carries only what is new. */
import type { UIMessage, UIMessageChunk } from 'ai'
import { type ChatRequest, isToolPart, type ToolPart, type ToolReply } from './protocol.ts'

export class ServerKnowledge {
  /** For each stored message, the tool calls that the browser may still answer, by their ids. */
  readonly #messages = new Map<string, Set<string>>()

  constructor(messages: readonly UIMessage[]) {
    for (const { id, parts } of messages) {
      const open = parts.filter(isToolPart).filter((call) => !call.state.startsWith('output-'))
      this.#messages.set(id, new Set(open.map((call) => call.toolCallId)))
    }
  }

  /** An edited message is sent with each request until the server has accepted it. */
  forget(editedId: string): void {
    this.#messages.delete(editedId)
  }

  changesIn(messages: readonly UIMessage[]): Pick<ChatRequest, 'after' | 'messages' | 'replies'> {
    const count = messages.findLastIndex(({ id }) => this.#messages.has(id)) + 1
    const last = messages[count - 1]
    const open = this.#messages.get(last?.id ?? '')
    const replies = (last?.parts ?? [])
      .filter(isToolPart)
      .flatMap((call) => (open?.has(call.toolCallId) ? replyTo(call) : []))
    return { after: last?.id ?? null, replies, messages: messages.slice(count) }
  }

  noteAccepted({ after, messages, replies }: ChatRequest, answerId: string): void {
    for (const { result, toolCallId } of replies)
      if (result) this.#messages.get(after ?? '')?.delete(toolCallId)
    for (const { id } of messages) this.#messages.set(id, new Set())
    this.noteAnswer(answerId)
  }

  noteAnswer(id: string): void {
    if (!this.#messages.has(id)) this.#messages.set(id, new Set())
  }

  noteChunk(answerId: string, chunk: UIMessageChunk): void {
    const open = this.#messages.get(answerId)
    if (chunk.type === 'tool-input-available') open?.add(chunk.toolCallId)
    else if (chunk.type.startsWith('tool-output-') && 'toolCallId' in chunk)
      open?.delete(chunk.toolCallId)
  }
}

function replyTo(call: ToolPart): ToolReply[] {
  const { approval: { approved, id = '', reason } = {}, toolCallId } = call
  const reply: ToolReply = {
    toolCallId,
    ...(approved !== undefined && { approval: { id, approved, ...(reason && { reason }) } }),
    ...(call.state === 'output-available' && { result: { output: call.output ?? null } }),
    ...(call.state === 'output-error' && { result: { errorText: call.errorText } }),
  }
  return reply.approval || reply.result ? [reply] : []
}
