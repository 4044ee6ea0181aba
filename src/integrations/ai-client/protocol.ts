/**
 * What a browser and the server of a chat send each other. The server has the functions
 * `NAME.load`, `NAME.send` and `NAME.stop`, and the workflow `NAME`.
 */
import type { DynamicToolUIPart, ToolUIPart, UIMessage } from 'ai'

export const DEFAULT_CHAT_NAME = 'chat'

/** What has changed in the browser. The earlier messages come from the server's store. */
export interface ChatRequest {
  readonly chatId: string
  /** The latest run that the browser knows. If the chat has a later one, the browser is stale. */
  readonly runId: string | null
  /** The id of the last stored message that stays. */
  readonly after: string | null
  /**
   * Whether a new answer replaces the stored messages that follow `after`. An edited question does
   * so too, and is recognised by its id.
   */
  readonly replaces: boolean
  /** Whether the browser may lack the last question or its answer, which are then dropped. */
  readonly mayDropLastTurn: boolean
  /** The replies to the tool calls of the last answer. */
  readonly replies: readonly ToolReply[]
  readonly messages: readonly UIMessage[]
  readonly body?: unknown
}

/** It has no name and no input, because only the model may choose those. */
export interface ToolReply {
  readonly toolCallId: string
  readonly approval?: { readonly id: string; readonly approved: boolean; readonly reason?: string }
  readonly result?: { readonly output: unknown } | { readonly errorText: string }
}

export interface ChatView {
  readonly messages: UIMessage[]
  readonly runId: string | null
  /** Whether the answer of that run must still be read from its output. */
  readonly isAnswering: boolean
  /** It is set if the messages include a request that the run has not stored yet. */
  readonly isWaiting?: true
  /** The application's sentence about the failure of that run. */
  readonly error?: string
}

/** A part of the JSON of a {@link ChatView}, which may be too large for one message. */
export interface ChatPiece {
  /** Pieces belong together only if this is the same. */
  readonly version: string
  readonly count: number
  readonly text: string
}

export type ToolPart = ToolUIPart | DynamicToolUIPart

export function isToolPart(part: UIMessage['parts'][number]): part is ToolPart {
  return part.type === 'dynamic-tool' || part.type.startsWith('tool-')
}
