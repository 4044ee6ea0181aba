/** A node that serves chats to users, and the SDK's own `Chat` class as their browser. */
import { createServer } from 'node:http'
import { Chat } from '@ai-sdk/react'
import type { UIMessage } from 'ai'
import { onTestFinished } from 'vitest'
import { type ChatOptions, type ChatStore, serveChat } from '../../../src/ai.ts'
import { type ChatClient, openChat } from '../../../src/ai-client.ts'
import { connect, createNode, type Node } from '../../../src/index.ts'
import { serve } from '../../support/http-server.ts'

/** `@ai-sdk/react` may have its own copy of `ai`, whose `ChatInit` is another type. */
export type PageInit = ConstructorParameters<typeof Chat<UIMessage>>[0]

export const QUIET = { port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' } as const

export function memoryStore(): ChatStore {
  const rows = new Map<string, string>()
  return {
    load: (key) => JSON.parse(rows.get(JSON.stringify(key)) ?? 'null') ?? undefined,
    save: (key, chat) => rows.set(JSON.stringify(key), JSON.stringify(chat)),
  }
}

/** The token of a user is their id. */
export async function startSite(
  options: Omit<ChatOptions, 'store'> & Partial<ChatOptions>,
  given?: Pick<Node, 'untyped'>,
) {
  const node = given?.untyped ?? (await createNode(QUIET))
  const { ownerOf, store = memoryStore() } = options
  const worker = serveChat(given ?? node, { modelSteps: { retryDelayMs: 1 }, ...options, store })
  const { host, server } = await serve(createServer())
  node.attach(server, {
    authenticate: ({ token = '' }) => ({
      id: token,
      data: { plan: `plan of ${token}` },
      call: ['chat.*'],
      jobs: ['workflow.chat'],
    }),
    ...(ownerOf && { canFollow: worker.canFollow }),
  })
  await node.start()
  onTestFinished(() => node.stop())
  const url = `ws://${host}/mpreg`
  async function clientOf(authToken: string) {
    const client = await connect({ url, authToken })
    onTestFinished(() => client.close())
    return client
  }
  const client = await clientOf('ada')
  const stored = async () => await store.load({ userId: 'ada', chatId: 'first' })
  return {
    client,
    clientOf,
    node,
    store,
    stored,
    url,
    worker,
    open: (init?: PageInit) => openPage(client, 'first', init),
  }
}

export type Page = Awaited<ReturnType<typeof openPage>>

/** Does what `useChat` with `resume: true` does when a page loads. */
export async function openPage(client: ChatClient, id: string, init: PageInit = {}) {
  const { cancel, ...opened } = await openChat(client, id)
  const page = new Chat({ ...opened, ...init })
  const resumed = page.resumeStream()
  // The SDK sets the status when it finds nothing to resume, even if a question is under way.
  await Promise.race([resumed, new Promise((resolve) => setImmediate(resolve))])
  return Object.assign(page, { cancel, resumed })
}

export function textsOf(messages: readonly UIMessage[] = []): string[] {
  return messages.map(({ parts }) =>
    parts.map((part) => (part.type === 'text' ? part.text : '')).join(''),
  )
}

export function asJson<T>(value: T): T {
  return JSON.parse(JSON.stringify(value))
}
