/**
 * A durable chat for the AI SDK. Each answer is a run of a workflow, so it survives a reload, a
 * deploy and a crash. Browsers import `mpreg/ai/client`.
 *
 * @example
 * serveChat(node, { store, answer: { model, tools } })
 */
import './core/platform/node-version.ts'

export {
  type AnswerOptions,
  type AnswerTurn,
  type ChatKey,
  type ChatOptions,
  type ChatQuestion,
  type ChatStore,
  type ChatTurn,
  type ChatWorker,
  type ChatWriter,
  type StoredChat,
  serveChat,
  UnsupportedSdkError,
  UserFacingError,
  type WrittenPart,
} from './integrations/ai/index.ts'
