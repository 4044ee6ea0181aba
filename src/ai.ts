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
  type ChatKey,
  type ChatOptions,
  type ChatStore,
  type ChatTurn,
  type StoredChat,
  serveChat,
  UnsupportedSdkError,
} from './integrations/ai/index.ts'
