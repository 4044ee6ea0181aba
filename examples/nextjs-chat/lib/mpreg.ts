import { tool } from 'ai'
import { serveChat } from 'mpreg/ai'
import { createNextNode, isNextDev } from 'mpreg/next'
import { z } from 'zod'
import { model } from './model'
import { openStore } from './store'

const track = tool({
  description: 'Finds out where an order is.',
  inputSchema: z.object({ order: z.number() }),
  execute: ({ order }) => `Order ${order} is in Oslo.`,
})

export const mpreg = createNextNode({
  databaseUrl: process.env.DATABASE_URL,
  // Check your own session here. Until you do, only `next dev` admits anyone.
  authenticate: () =>
    process.env.NODE_ENV === 'development' && isNextDev()
      ? { id: 'developer', call: ['chat.*'], jobs: ['workflow.chat'] }
      : undefined,
  setup(node) {
    serveChat(node, { store: openStore(), answer: { model, tools: { track } } })
  },
})
