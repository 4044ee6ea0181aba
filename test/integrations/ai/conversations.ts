/**
 * Holds generated conversations twice: once with the SDK's own loop behind its own transport, and
 * once with `mpreg/ai`. Only the second has a provider that fails, and a page that is reloaded.
 */

import { createOpenAI } from '@ai-sdk/openai'
import { Chat } from '@ai-sdk/react'
import {
  convertToModelMessages,
  createUIMessageStreamResponse,
  DefaultChatTransport,
  generateId,
  isStepCount,
  isToolUIPart,
  type ModelMessage,
  smoothStream,
  streamText,
  type ToolSet,
  tool,
  toUIMessageStream,
  type UIMessage,
} from 'ai'
import * as fc from 'fast-check'
import { expect } from 'vitest'
import { z } from 'zod'
import type { AnswerOptions } from '../../../src/ai.ts'
import { openChat } from '../../../src/ai-client.ts'
import { UserFacingError } from '../../../src/index.ts'
import { asJson, openPage, type PageInit, startSite } from './chat-site.ts'
import { type Reply, type Script, startProvider } from './mock-provider.ts'
import { APIS, type Block } from './wire-formats.ts'

const sometimes = <T>(rare: fc.Arbitrary<T>, usual: fc.Arbitrary<T>, weight = 4) =>
  fc.oneof({ arbitrary: rare, weight: 1 }, { arbitrary: usual, weight })
const oneIn = (count: number) => sometimes(fc.constant(true), fc.constant(false), count - 1)
const upTo = <T>(maxLength: number, item: fc.Arbitrary<T>, minLength = 0) =>
  fc.array(item, { minLength, maxLength })

export const words = upTo(
  6,
  fc.constantFrom('Oslo', 'it is', '"so"', 'a\\b', 'größer', '雨', '🌧️', '\nok'),
  1,
).map((list) => list.join(' '))
const order = fc.record({ order: fc.integer({ min: 1, max: 9 }) })
const call: fc.Arbitrary<Block> = fc.record({
  tool: fc.constantFrom(
    'find',
    'find',
    'fail',
    'count',
    'report',
    'locate',
    'locate',
    'pay',
    'pay',
    'ship',
    'missing',
  ),
  input: sometimes<unknown>(fc.constantFrom({ order: 'seven' }, '{"order": '), order, 6),
})
const reply = fc
  .record({
    thought: upTo(1, fc.record({ thought: words })),
    text: words,
    hasText: fc.boolean(),
    picture: sometimes<readonly Block[]>(
      fc.constant([{ picture: 'QUJD'.repeat(80_000) }]),
      fc.constant([]),
      15,
    ),
    calls: fc.oneof(fc.constant<Block[]>([]), upTo(3, call, 1), upTo(1, call, 1)),
    finish: sometimes(
      fc.constantFrom<Reply['finish']>('length', 'refusal'),
      fc.constant(undefined),
      10,
    ),
  })
  .map(({ calls, finish, hasText, picture, text, thought }): Reply => {
    const texts = hasText || calls.length === 0 || finish ? [{ text }] : []
    // The SDK's own loop fails for good after a call that it has approved and, at such an end, not
    // run.
    const sound = calls.filter((call) => !finish || !('tool' in call) || call.tool !== 'ship')
    return { blocks: [...thought, ...texts, ...picture, ...sound], ...(finish && { finish }) }
  })
export const fault = fc.oneof(
  fc.record({
    blocks: reply.map(({ blocks = [] }) => blocks),
    fault: fc.constantFrom('cut', 'reset', 'error'),
  }),
  fc.constantFrom<Reply>({ status: 500 }, { status: 429, headers: { 'retry-after-ms': '120' } }),
)
const turn = fc.record({
  action: fc.constantFrom('ask', 'ask', 'ask', 'attach', 'regenerate', 'edit'),
  text: words,
  /** Each decision answers the open calls, and then continues the answer or leaves it. */
  decisions: upTo(
    3,
    fc.record({
      isApproved: fc.boolean(),
      isFailed: oneIn(4),
      isSent: sometimes(fc.constant(false), fc.constant(true)),
      isReloaded: oneIn(3),
    }),
    1,
  ),
  isReloaded: oneIn(3),
})
const conversation = fc.record({
  turns: upTo(4, turn, 1),
  replies: upTo(
    12,
    fc.record({
      reply,
      faults: sometimes<readonly Reply[]>(upTo(2, fault, 1), fc.constant([]), 3),
    }),
    12,
  ),
  stepsMax: fc.constantFrom(1, 2, 3, 20, 20, 20),
  isPrepared: oneIn(3),
  isSmooth: oneIn(3),
  isSerial: oneIn(3),
  isStoredByProvider: fc.boolean(),
  sendReasoning: sometimes(fc.constant(false), fc.constant(true)),
})
type Conversation = typeof conversation extends fc.Arbitrary<infer T> ? T : never

export function toolsFor(script: Script, log: { push(line: string): unknown }): ToolSet {
  const inputSchema = z.object({ order: z.number() })
  const logged = <T>(result: (order: number) => T) => ({
    inputSchema,
    execute(input: { order: number }, { toolCallId }: { toolCallId: string }) {
      log.push(`run ${toolCallId}`)
      return result(input.order)
    },
  })
  return {
    find: tool({
      ...logged((order) => ({ order, address: '1 Private Lane', at: new Date(0), big: 1e21 })),
      toModelOutput: ({ output }) => ({ type: 'text', value: `order ${output.order} is shipped` }),
    }),
    fail: tool(
      logged((order): Promise<string> => Promise.reject(new UserFacingError(`${order} is closed`))),
    ),
    count: tool(
      logged(async function* (order) {
        yield* ['counting', order]
      }),
    ),
    report: tool(logged((order) => (order > 6 ? '"🌧\\'.repeat(70_000) : undefined))),
    locate: tool({ inputSchema }),
    pay: tool(logged((order) => `paid ${order}`)),
    ship: tool(logged((order) => `shipped ${order}`)),
    ...(script.api === 'responses' && { draw: createOpenAI().tools.imageGeneration() }),
  } as ToolSet
}

function optionsFor(plan: Conversation, script: Script, log: unknown[]): AnswerOptions {
  return {
    model: script.model,
    tools: toolsFor(script, log),
    instructions: 'Be brief.',
    maxOutputTokens: 500,
    providerOptions: { openai: { store: plan.isStoredByProvider } },
    stopWhen: isStepCount(plan.stepsMax),
    toolApproval: {
      pay: 'user-approval',
      ship: ({ order }: { order: number }) => (order % 2 ? 'approved' : 'denied'),
    },
    ...(plan.isPrepared && {
      prepareStep: ({ stepNumber, steps }) =>
        stepNumber % 2
          ? { instructions: `Step ${stepNumber} follows "${steps.at(-1)?.text}".` }
          : {},
    }),
    ...(plan.isSmooth && { experimental_transform: smoothStream({ delayInMs: 1 }) }),
    ...(plan.isSerial && { toolCallConcurrency: 1 }),
    onStepEnd: ({ finishReason, text }) => void log.push(`step ${finishReason} ${text}`),
    onEnd: ({ usage }) => void log.push(`end ${usage.totalTokens}`),
    onError() {},
    onWarning() {},
    sendReasoning: plan.sendReasoning,
    messageMetadata: ({ part }) => {
      if (part.type === 'start') return { began: true }
      return part.type === 'finish' ? { tokens: part.totalUsage.totalTokens } : undefined
    },
  }
}

/** Returns the transport for a route as the SDK's documentation writes it. */
function ownTransport({ messageMetadata, sendReasoning = true, ...options }: AnswerOptions) {
  const { tools = {} } = options
  return new DefaultChatTransport({
    async fetch(_url, init) {
      const { messages: originalMessages } = JSON.parse(String(init?.body))
      const messages = await convertToModelMessages(originalMessages.map(withInterruptions), {
        tools,
        ignoreIncompleteToolCalls: true,
      })
      const { stream } = streamText({ ...options, messages: messages.filter(saysSomething) })
      const shown = {
        tools,
        sendReasoning,
        originalMessages,
        redactToolErrors: false,
        onError: String,
        generateMessageId: generateId,
        ...(messageMetadata && { messageMetadata }),
      }
      return createUIMessageStreamResponse({ stream: toUIMessageStream({ stream, ...shown }) })
    },
  })
}

/** `mpreg/ai` deliberately reports a call of the server that has no result, which the SDK drops. */
function withInterruptions(message: UIMessage) {
  const errorText =
    'The call was interrupted before its result was stored. It may have taken effect, so check that before you repeat it.'
  const parts = message.parts.map((part) =>
    isToolUIPart(part) && part.state === 'input-available' && part.type !== 'tool-locate'
      ? { ...part, state: 'output-error', errorText }
      : part,
  )
  return { ...message, parts }
}

/** `mpreg/ai` deliberately leaves out an answer of which only the reasoning remains. */
function saysSomething({ content }: ModelMessage): boolean {
  return (
    typeof content === 'string' ||
    content.some(({ type }) => type !== 'reasoning' && type !== 'custom')
  )
}

type Reload = (page: Chat<UIMessage>) => Promise<Chat<UIMessage>>

/** Returns the messages after each request. */
async function converse({ turns }: Conversation, first: Chat<UIMessage>, reload: Reload) {
  let page = first
  const seen: unknown[] = []
  const note = () => seen.push({ error: page.error?.message, messages: comparable(page.messages) })
  for (const { action, decisions, isReloaded, text } of turns) {
    const question = page.messages.find(({ role }) => role === 'user')
    const files = [
      { type: 'file' as const, mediaType: 'image/png', url: 'data:image/png;base64,QUJD' },
    ]
    if (question && action === 'regenerate') await page.regenerate()
    else if (question && action === 'edit') await page.sendMessage({ text, messageId: question.id })
    else await page.sendMessage({ text, ...(action === 'attach' && { files }) })
    note()
    let isStored = true
    for (const decision of decisions) {
      if (decision.isReloaded) page = await reload(page)
      const answered = await answerCalls(page, decision)
      isStored = answered.length === 0 || decision.isSent || answered.includes('pay')
      if (answered.length === 0 || !isStored) break
      await page.sendMessage()
      note()
    }
    if (isReloaded && isStored) page = await reload(page)
  }
  return seen
}

/** Returns the names of the tools that it has answered. */
async function answerCalls(
  page: Chat<UIMessage>,
  { isApproved, isFailed }: { isApproved: boolean; isFailed: boolean },
) {
  const answered: string[] = []
  for (const part of page.lastMessage?.parts.filter(isToolUIPart) ?? []) {
    const { toolCallId } = part
    if (part.state === 'approval-requested') {
      await page.addToolApprovalResponse({
        id: part.approval.id,
        approved: isApproved,
        ...(isFailed && { reason: 'why not' }),
      })
      answered.push('pay')
    } else if (part.type === 'tool-locate' && part.state === 'input-available') {
      const result = isFailed
        ? { state: 'output-error' as const, errorText: 'no signal' }
        : { output: { city: 'Oslo' } }
      await page.addToolOutput({ tool: 'locate', toolCallId, ...result })
      answered.push('locate')
    }
  }
  return answered
}

/** Leaves out the ids of messages, approvals and reasoning, which are random. */
function comparable(messages: readonly UIMessage[]): unknown {
  return JSON.parse(JSON.stringify(messages, (key, value) => (key === 'id' ? undefined : value)))
}

/** Fails at the first difference, and returns how often each kind of event has occurred. */
export async function compareConversations(
  seeds: readonly number[],
): Promise<Record<string, number>> {
  const scriptOf = await startProvider()
  const answers = new Map<string, AnswerOptions>()
  const { clientOf } = await startSite({
    answer: ({ chatId }) => answers.get(chatId) as AnswerOptions,
  })
  const counts: Record<string, number> = {}
  const count = (kind: string, more = 1) => {
    counts[kind] = (counts[kind] ?? 0) + more
  }

  for (const seed of seeds) {
    const [plan] = (await fc.sample(conversation, {
      seed,
      numRuns: 1,
      plugins: [fc.unbiased()],
    })) as [Conversation]
    const api = APIS[seed % APIS.length] ?? 'chat'
    const last: Reply = { blocks: [{ text: 'That is all.' }] }
    const faulty = plan.replies.flatMap(({ faults, reply }) => [...faults, reply])
    const [own, durable] = [plan.replies.map(({ reply }) => reply), faulty].map((replies) => {
      const log: unknown[] = []
      const script = scriptOf(api, (index) => replies[index] ?? last)
      const init: PageInit = {
        onFinish: ({ finishReason }) => log.push(`shown ${finishReason}`),
      }
      return { init, log, script, options: optionsFor(plan, script, log) }
    })
    if (own === undefined || durable === undefined) throw new Error('a side is missing')
    const id = `chat-${seed}`
    answers.set(id, durable.options)
    const client = await clientOf(`user-${seed}`)
    const ownPage = new Chat({ ...own.init, transport: ownTransport(own.options) })
    const expected = await converse(plan, ownPage, async (page) => page)
    const actual = await converse(plan, await openPage(client, id, durable.init), async (page) => {
      expect((await openChat(client, id)).messages, `the store of seed ${seed}`).toEqual(
        asJson(page.messages),
      )
      count('reloads')
      return openPage(client, id, durable.init)
    })
    await client.close()
    answers.delete(id)

    // Each faulty reply must be followed by the same request again.
    const repeated = own.script.requests.flatMap((request, at) =>
      Array(1 + (plan.replies[at]?.faults.length ?? 0)).fill(request),
    )
    expect(actual, `the messages of seed ${seed}`).toEqual(expected)
    expect(durable.script.requests, `the requests of seed ${seed}`).toEqual(repeated)
    expect(durable.log, `the tools and callbacks of seed ${seed}`).toEqual(own.log)
    count(api)
    count('requests', own.script.requests.length)
    count('faults', repeated.length - own.script.requests.length)
    const states = ownPage.messages.flatMap(({ parts }) =>
      parts.map((part) => (isToolUIPart(part) ? `${part.type} ${part.state}` : part.type)),
    )
    for (const state of states) count(state)
    if (ownPage.error) count('errors')
    for (const { script } of [own, durable]) script.requests.length = 0
  }
  return counts
}
