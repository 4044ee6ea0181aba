/**
 * The browser's side of a chat, and the formats that it shares with the server. It uses only the
 * types of the AI SDK. Start reading at open-chat.ts.
 */
export { type AnswerEvent, encodeChunk, readAnswer } from './answer-output.ts'
export { type ChatClient, type OpenedChat, openChat } from './open-chat.ts'
export {
  type ChatPiece,
  type ChatRequest,
  type ChatView,
  DEFAULT_CHAT_NAME,
  isToolPart,
  type ToolPart,
  type ToolReply,
} from './protocol.ts'
export { splitText } from './split-text.ts'
