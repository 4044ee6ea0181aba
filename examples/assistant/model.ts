/** A stand-in for a language model. Replace it with a call to your provider. */
import { setTimeout as sleep } from 'node:timers/promises'

export interface Message {
  readonly role: 'user' | 'assistant' | 'tool'
  readonly text: string
}

export interface ToolCall {
  readonly tool: 'track' | 'refund' | 'research'
  readonly input: string
}

const TOKEN_MS = 50
const OPENINGS = ['Certainly.', 'Of course.', 'Gladly.']
const HELP = 'Try "track 7", "refund 7" or "research shipping", or several of them at once.'

/**
 * Yields the tokens of a reply, and then its tool calls. Like a real model, it varies its words.
 */
export async function* generate(
  messages: readonly Message[],
  signal: AbortSignal,
): AsyncGenerator<string | ToolCall> {
  const asked = messages.findLastIndex(({ role }) => role === 'user')
  const question = messages[asked]?.text ?? ''
  const results = messages.slice(asked).filter(({ role }) => role === 'tool')
  if (results.length > 0) return yield* say(results.map(({ text }) => text).join(' '), signal)
  if (question.startsWith('Summarize'))
    return yield* say(
      'Our handbook promises delivery in three days, and free returns for a month.',
      signal,
    )

  const calls = [...question.toLowerCase().matchAll(/(track|refund|research) (\w+)/g)]
  const opening = OPENINGS[Math.floor(Math.random() * OPENINGS.length)]
  yield* say(`${opening} ${calls.length > 0 ? 'Let me see to that.\n' : HELP}`, signal)
  for (const [, tool, input] of calls) yield { tool, input } as ToolCall
}

async function* say(text: string, signal: AbortSignal): AsyncGenerator<string> {
  for (const token of text.split(/(?= )/)) yield await sleep(TOKEN_MS, token, { signal })
}
