/**
 * Gives generated options and replies to the SDK alone and to `mpreg/ai`, and ends the answer in
 * each possible way. Only `mpreg/ai` has failed attempts, waits and a rate limit on its way there.
 */
import { Chat } from '@ai-sdk/react'
import {
  type ChatTransport,
  convertToModelMessages,
  createUIMessageStream,
  experimental_toolCaller,
  isStepCount,
  isToolUIPart,
  streamText,
  type ToolSet,
  tool,
  toUIMessageStream,
  type UIMessage,
} from 'ai'
import * as fc from 'fast-check'
import { expect } from 'vitest'
import { z } from 'zod'
import type { AnswerOptions, ChatWriter } from '../../../src/ai.ts'
import { openChat } from '../../../src/ai-client.ts'
import { asJson, openPage, startSite } from './chat-site.ts'
import { fault, toolsFor, words } from './conversations.ts'
import { NEVER, type Reply, type Script, startProvider } from './mock-provider.ts'
import { guardrail, OPTION_CASES, type OptionName, summary } from './option-cases.ts'
import { APIS } from './wire-formats.ts'

const LAST_WORD = '§'
const ENDLESS: Reply = { blocks: [{ text: `It never ends ${LAST_WORD} ` }], until: NEVER }
export const ENDINGS = {
  whole: { blocks: [{ text: 'That is all.' }] },
  short: { blocks: [{ text: 'That is' }], finish: 'length' },
  refused: { status: 401 },
  guarded: { blocks: [{ text: 'The code is ⛔ ' }], until: NEVER },
  stopped: ENDLESS,
  totalMs: ENDLESS,
  stepMs: ENDLESS,
} satisfies Record<string, Reply>

const NAMES = Object.keys(OPTION_CASES) as OptionName[]
const call = fc.record({
  tool: fc.constantFrom(
    'find',
    'fail',
    'count',
    'pay',
    'pay',
    'ship',
    'draft',
    'program',
    'missing',
  ),
  input: fc.record({ order: fc.integer({ min: 1, max: 9 }) }),
})
const plans = fc.record({
  isUsed: fc.tuple(...NAMES.map(() => fc.boolean())),
  rounds: fc.array(
    fc.tuple(fc.record({ thought: words }), fc.record({ text: words }), call, call),
    { maxLength: 3 },
  ),
  faults: fc.array(fc.array(fault, { maxLength: 1 }), { minLength: 4, maxLength: 4 }),
})

interface Plan {
  readonly names: readonly OptionName[]
  readonly ending: keyof typeof ENDINGS
  readonly limitMs: number
}

/** One of the two applications, with all that it has seen. */
class Application {
  readonly script: Script
  readonly seen: Record<string, string[]> = {}
  /** How often each call of `optionsFor` has been closed. */
  readonly closings: number[] = []
  readonly #plan: Plan

  constructor(plan: Plan, script: Script) {
    this.#plan = plan
    this.script = script
  }

  optionsFor(writer: ChatWriter): AnswerOptions {
    const { ending, limitMs, names } = this.#plan
    const cases = names.map((name) => [
      name,
      OPTION_CASES[name]((value) => this.#note(name, value)),
    ])
    const chosen: Partial<AnswerOptions> = Object.fromEntries(cases)
    const at = this.closings.push(0) - 1
    writer.write({ type: 'data-opened', data: at })
    return {
      model: this.script.model,
      tools: this.#tools(writer),
      toolsContext: { draft: { folder: 'plans' } } as never,
      stopWhen: isStepCount(20),
      onWarning() {},
      onError: (event: unknown) => this.#note('onError', summary(event)),
      onClose: () => this.closings.splice(at, 1, (this.closings[at] ?? 0) + 1),
      ...chosen,
      ...(ending.endsWith('Ms') && { timeout: { [ending]: limitMs } }),
      ...(ending === 'guarded' && {
        experimental_transform: [chosen.experimental_transform ?? [], guardrail].flat(),
      }),
    }
  }

  /** Tools run side by side, so each list is sorted. */
  #note(name: string, value: unknown): void {
    this.seen[name] = [...(this.seen[name] ?? []), JSON.stringify(value)].sort()
  }

  #tools(writer: ChatWriter): ToolSet {
    const inputSchema = z.object({ order: z.number() })
    // With the SDK alone, a part overtakes the chunks before it, so its place in a prompt varies.
    const transient = this.#plan.names.includes('convertDataPart')
    const draft = tool({
      inputSchema,
      contextSchema: z.object({ folder: z.string() }),
      execute(_, { context, experimental_sandbox: sandbox, toolCallId: id }) {
        for (const data of ['begun', 'done'])
          writer.write({ type: 'data-draft', id, data, transient })
        return { context, sandbox }
      },
    })
    const program = experimental_toolCaller(tool({ inputSchema, execute: () => 'not bound' }), {
      type: 'local',
      bind: ({ find }) =>
        tool({
          inputSchema,
          execute: (input, options) => find?.execute?.(input as never, options as never),
        }),
    })
    const log = { push: (line: unknown) => this.#note('tools', line) }
    return { ...toolsFor(this.script, log), draft, program } as ToolSet
  }
}

function ownPage(application: Application) {
  const stop = new AbortController()
  const transport: ChatTransport<UIMessage> = {
    reconnectToStream: async () => null,
    sendMessages: async ({ messages: originalMessages }) =>
      createUIMessageStream({
        originalMessages,
        async execute({ writer }) {
          const history = asJson(originalMessages)
          const options = application.optionsFor(writer)
          const {
            messageMetadata = () => {},
            sendReasoning = true,
            sendSources = false,
            tools = {},
          } = options
          const messages = await convertToModelMessages(history, options)
          const { stream } = streamText({ ...options, messages, abortSignal: stop.signal })
          const [shown, rest] = toUIMessageStream({
            stream,
            tools,
            messageMetadata,
            sendReasoning,
            sendSources,
          }).tee()
          writer.merge(shown)
          await rest.pipeTo(new WritableStream())
          options.onClose?.()
        },
      }),
  }
  return Object.assign(new Chat({ transport }), { cancel: async () => stop.abort() })
}

/** Asks a question, approves all calls, and returns what the page shows in the end. */
async function ask(page: ReturnType<typeof ownPage>, { ending }: Plan) {
  const isAtEnd = () => JSON.stringify(page.messages).includes(LAST_WORD)
  const watch = setInterval(() => ending === 'stopped' && isAtEnd() && stop(), 10)
  const stop = () => {
    clearInterval(watch)
    void page.cancel()
  }
  const file = { type: 'file', mediaType: 'image/png', url: 'data:image/png;base64,QUJD' } as const
  await page.sendMessage({
    parts: [{ type: 'text', text: 'Well?' }, { type: 'data-order', data: 7 }, file],
  })
  for (;;) {
    const open =
      page.lastMessage?.parts
        .filter(isToolUIPart)
        .filter(({ state }) => state === 'approval-requested') ?? []
    if (open.length === 0) break
    for (const { approval } of open)
      await page.addToolApprovalResponse({ id: approval?.id ?? '', approved: true })
    await page.sendMessage()
  }
  clearInterval(watch)
  const text = JSON.stringify(withoutEmptyStep(page.messages).at(-1), (key, value) =>
    key === 'id' || key === 'signature' ? undefined : value,
  )
  const { metadata, parts }: UIMessage = JSON.parse(text)
  const isData = ({ type }: { type: string }) => type.startsWith('data-')
  return {
    metadata,
    data: parts.filter(isData),
    parts: parts.filter((part) => !isData(part)),
    status: page.status,
    isAtEnd: isAtEnd(),
  }
}

/** Fails at the first difference, and returns the options and the endings that have occurred. */
export async function compareAnswers(seeds: readonly number[]): Promise<Set<string>> {
  const scriptOf = await startProvider()
  const applications = new Map<string, Application>()
  const { clientOf } = await startSite({
    answer: ({ chatId, writer }) => (applications.get(chatId) as Application).optionsFor(writer),
    modelSteps: { retryDelayMs: 1, limit: { name: 'model', perSecond: 20 } },
  })
  const covered = new Set<string>()

  async function compare(seed: number, limitMs: number): Promise<void> {
    const samples = await fc.sample(fc.noBias(plans), {
      // Neighbouring seeds would choose similar options.
      seed: Math.imul(seed + 1, 0x9e3779b1),
      numRuns: 1,
    })
    const { faults, isUsed, rounds } = samples[0] ?? expect.unreachable()
    const endings = Object.keys(ENDINGS) as Plan['ending'][]
    const ending = endings[seed % endings.length] ?? 'whole'
    const isTimed = ending.endsWith('Ms')
    const names = NAMES.filter((name, at) => isUsed[at] && !(isTimed && name === 'stopWhen'))
    const plan = { ending, limitMs, names }
    const api = APIS[seed % APIS.length] ?? 'chat'
    const replies = [...rounds.map((blocks) => ({ blocks })), ENDINGS[ending]]
    const own = new Application(plan, scriptOf(api, replies))
    const durable = new Application(
      plan,
      scriptOf(
        api,
        replies.flatMap((reply, at) => [...(faults[at] ?? []), reply]),
      ),
    )
    const id = `${seed}-${limitMs}`
    applications.set(id, durable)
    await using client = await clientOf(`user-${seed}`)
    const page = await openPage(client, id)
    const [expected, actual] = await Promise.all([ask(ownPage(own), plan), ask(page, plan)])
    // On a busy machine, the limit may have come before the last reply.
    if (isTimed && !(expected.isAtEnd && actual.isAtEnd) && limitMs < 60_000)
      return await compare(seed, limitMs * 2)

    const label = `seed ${seed} (${ending})`
    await expect.poll(() => own.closings).not.toContain(0)
    expect(actual, `the page of ${label}`).toEqual(expected)
    expect(durable.seen, `the callbacks of ${label}`).toEqual(own.seen)
    expect(durable.closings, `the resources of ${label}`).toEqual(own.closings)
    const repeated = own.script.requests.flatMap((request, at) =>
      Array(1 + (faults[at]?.length ?? 0)).fill(request),
    )
    expect(durable.script.requests, `the requests of ${label}`).toEqual(repeated)
    expect(durable.script.teams).toEqual(own.script.teams)
    const stored = (await openChat(client, id)).messages
    expect(withoutEmptyStep(stored), `the store of ${label}`).toEqual(
      withoutEmptyStep(page.messages),
    )
    for (const name of names) covered.add(name)
    if (own.script.requests.length === replies.length) covered.add(ending)
  }

  for (const seed of seeds) await compare(seed, 1_000)
  return covered
}

/** `useChat` cannot take back the beginning of a step whose call has failed. It shows nothing. */
function withoutEmptyStep(messages: readonly UIMessage[]): UIMessage[] {
  return asJson(messages).map(({ parts, ...message }) => ({
    ...message,
    parts: parts.at(-1)?.type === 'step-start' ? parts.slice(0, -1) : parts,
  }))
}
