/** A model that needs no account. Replace it with that of your provider. */
import { simulateReadableStream } from 'ai'
import { MockLanguageModelV4 } from 'ai/test'

type Reply = Awaited<ReturnType<MockLanguageModelV4['doStream']>>
type Part = Reply['stream'] extends ReadableStream<infer Each> ? Each : never

const ADVICE = 'Reload the page or restart the server while I write, and this answer still ends.'

export const model = new MockLanguageModelV4({
  async doStream({ prompt }) {
    const [last] = prompt.at(-1)?.content ?? []
    if (typeof last !== 'object') return say(ADVICE)
    if (last.type === 'tool-result' && last.output.type === 'text')
      return say(`${last.output.value} ${ADVICE}`)
    const order = last.type === 'text' ? /\d+/.exec(last.text)?.[0] : undefined
    if (order === undefined) return say(`Ask me where order 7 is. ${ADVICE}`)
    const input = JSON.stringify({ order: Number(order) })
    const toolCallId = crypto.randomUUID()
    return reply([{ type: 'tool-call', toolCallId, toolName: 'track', input }], 'tool-calls')
  },
})

function say(text: string): Reply {
  const id = 'text'
  const words = text.split(/(?= )/).map((delta): Part => ({ type: 'text-delta', id, delta }))
  return reply([{ type: 'text-start', id }, ...words, { type: 'text-end', id }], 'stop')
}

function reply(parts: Part[], reason: 'stop' | 'tool-calls'): Reply {
  const usage = {
    inputTokens: { total: 0, noCache: 0, cacheRead: 0, cacheWrite: 0 },
    outputTokens: { total: 0, text: 0, reasoning: 0 },
  }
  const finish: Part = { type: 'finish', finishReason: { unified: reason, raw: reason }, usage }
  return { stream: simulateReadableStream({ chunks: [...parts, finish], chunkDelayInMs: 300 }) }
}
