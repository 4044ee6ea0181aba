/**
 * The server's side of a chat with the AI SDK. Only the entry point `mpreg/ai` loads it. Start
 * reading at serve-chat.ts, and then answer-steps.ts.
 */

export { UserFacingError } from '../../core/client/errors.ts'
export type {
  AnswerOptions,
  AnswerTurn,
  ChatKey,
  ChatOptions,
  ChatQuestion,
  ChatStore,
  ChatTurn,
  ChatWorker,
  ChatWriter,
  StoredChat,
  WrittenPart,
} from './chat-api.ts'
export { UnsupportedSdkError } from './sdk-version.ts'
export { serveChat } from './serve-chat.ts'
