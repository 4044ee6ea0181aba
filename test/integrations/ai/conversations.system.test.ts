import { expect, it } from 'vitest'
import { compareConversations } from './conversations.ts'

it("sends the same requests and shows the same messages as the SDK's own loop", async () => {
  const counts = await compareConversations(Array.from({ length: 36 }, (_, at) => at + 1))
  const kinds = [
    'faults',
    'reloads',
    'reasoning',
    'tool-pay output-available',
    'tool-locate output-available',
  ]
  expect(Object.keys(counts)).toEqual(expect.arrayContaining(kinds))
  expect(counts).toMatchObject({ anthropic: 12, chat: 12, responses: 12 })
  expect(counts.errors).toBeUndefined()
})
