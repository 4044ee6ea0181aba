import { expect, it } from 'vitest'
import { compareConversations } from './conversations.ts'

it("agrees with the SDK's own loop on 500 generated conversations", async () => {
  const counts = await compareConversations(Array.from({ length: 500 }, (_, at) => at + 1_001))
  console.log(counts)
  expect(counts).toMatchObject({ anthropic: 166, chat: 167, responses: 167 })
  expect(counts.errors).toBeUndefined()
})
