import { expect, it } from 'vitest'
import { compareConversations } from './conversations.ts'

it.each([1_000, 1_100, 1_200, 1_300, 1_400])(
  "agrees with the SDK's own loop on the 100 generated conversations after seed %i",
  async (first) => {
    const counts = await compareConversations(
      Array.from({ length: 100 }, (_, at) => first + at + 1),
    )
    console.log(JSON.stringify(counts))
    expect((counts.anthropic ?? 0) + (counts.chat ?? 0) + (counts.responses ?? 0)).toBe(100)
    expect(counts.faults).toBeGreaterThan(0)
    expect(counts.errors).toBeUndefined()
  },
)
