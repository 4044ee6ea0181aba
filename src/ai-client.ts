/**
 * The browser's side of a durable chat. It gives `useChat` the messages and the transport of a chat
 * that `serveChat` serves.
 *
 * @example
 * const { cancel, ...chat } = await openChat(client, 'first')
 * useChat({ ...chat, resume: true })
 */
export { type ChatClient, type OpenedChat, openChat } from './integrations/ai-client/index.ts'
