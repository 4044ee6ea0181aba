/** The compiler checks that the tools of an answer type its other options. Nothing runs this. */
import { type LanguageModel, tool } from 'ai'
import { z } from 'zod'
import { type ChatStore, serveChat } from '../../../src/ai.ts'
import type { Node } from '../../../src/index.ts'

declare const node: Node
declare const store: ChatStore
declare const model: LanguageModel
const pay = tool({ inputSchema: z.object({ cents: z.number() }), execute: () => 'paid' })

serveChat(node, {
  store,
  answer: {
    model,
    tools: { pay },
    toolApproval: { pay: ({ cents }) => (cents > 100 ? 'user-approval' : 'approved') },
    // @ts-expect-error There is no such tool.
    activeTools: ['steal'],
  },
})
serveChat(node, {
  store,
  name: 'support',
  answer: async ({ user }) => ({
    model,
    instructions: user.id,
    tools: { pay },
    onStepEnd: ({ staticToolCalls }) => void staticToolCalls[0]?.input.cents.toFixed(),
  }),
})
