/** An answer is one call of `streamText` to its application, whatever happens to its run. */

import { createGoogleGenerativeAI } from '@ai-sdk/google'
import { isToolUIPart, tool, wrapLanguageModel } from 'ai'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import {
  type AnswerOptions,
  type AnswerTurn,
  type ChatOptions,
  type ChatWriter,
  type StoredChat,
  serveChat,
  UserFacingError,
} from '../../../src/ai.ts'
import { createNode, type Node, RpcError } from '../../../src/index.ts'
import { OWN_OPTIONS } from '../../../src/integrations/ai/chat-api.ts'
import { serve } from '../../support/http-server.ts'
import { asJson, memoryStore, openPage, type Page, QUIET, startSite, textsOf } from './chat-site.ts'
import { NEVER, type Reply, startProvider } from './mock-provider.ts'
import { guardrail, OPTION_CASES } from './option-cases.ts'
import { realModel } from './real-model.ts'
import { compareAnswers, ENDINGS } from './whole-answers.ts'

const inputSchema = z.object({})
const say = (text: string): Reply => ({ blocks: [{ text }] })
const use = (name: string): Reply => ({
  blocks: [{ text: 'Looking. ' }, { tool: name, input: {} }],
})
const LATER: Reply = { status: 429, headers: { 'retry-after': '600' } }
const LIMITED = { modelSteps: { limit: { name: 'model' }, retryDelayMs: 1 } }
const tools = {
  find: tool({ inputSchema, execute: () => 'found' }),
  pay: tool({ inputSchema, needsApproval: true, execute: () => 'paid' }),
}
const isSuspended = (node: Node) =>
  expect
    .poll(async () => (await node.jobs.list('workflow.chat', { state: 'suspended' })).jobs)
    .toHaveLength(1)
const isPaused = (node: Node) =>
  expect
    .poll(() => node.call('queue_limit_list'))
    .toMatchObject([{ pausedMs: expect.closeTo(500_000, -5.5) }])
const dataIn = (page: Page) =>
  page.lastMessage?.parts.flatMap((part) => ('data' in part ? [part.data] : []))

async function approve(page: Page, options?: { body: object }) {
  const id = page.lastMessage?.parts.findLast(isToolUIPart)?.approval?.id ?? ''
  await page.addToolApprovalResponse({ id, approved: true })
  await page.sendMessage(undefined, options)
}

/** Its `events` tell the life of each call of the function `answer`. */
async function chatWith(
  replies: Reply[],
  more: (turn: AnswerTurn) => Partial<AnswerOptions> | Promise<Partial<AnswerOptions>> = () => ({}),
  options: Partial<ChatOptions> = {},
  node?: Pick<Node, 'untyped'>,
) {
  const script = (await startProvider())('chat', replies)
  const events: string[] = []
  async function answer(turn: AnswerTurn): Promise<AnswerOptions> {
    events.push('open')
    return {
      model: script.model,
      tools,
      onEnd: () => void events.push('end'),
      onError: () => void events.push('error'),
      onAbort: ({ steps }) => void events.push(`abort ${steps.length}`),
      onClose: () => events.push('close'),
      ...(await more(turn)),
    }
  }
  const site = await startSite({ answer, ...options }, node)
  return { ...site, answer, events, script, page: await site.open() }
}

describe('each option of streamText', () => {
  it('has the same effect as with the SDK alone, however the answer ends', async () => {
    const covered = await compareAnswers(Array.from({ length: 14 }, (_, seed) => seed))
    expect(covered).toEqual(new Set(Object.keys({ ...OPTION_CASES, ...ENDINGS })))
  })

  it('is refused if it is not compared', async () => {
    const { model } = (await startProvider())('chat', [])
    const node = await createNode(QUIET)
    onTestFinished(() => node.stop())
    for (const name of OWN_OPTIONS)
      expect(() => serveChat(node, { store: memoryStore(), answer: { model, [name]: 1 } })).toThrow(
        name,
      )
  })
})

describe('what an answer opens', () => {
  it('is closed after Stop during a wait, and onAbort gets the steps so far', async () => {
    const { events, node, page } = await chatWith([use('find'), LATER])
    const sent = page.sendMessage({ text: 'Where?' })
    await isSuspended(node)
    await page.cancel()
    await sent
    expect(events).toEqual(['open', 'abort 1', 'close'])
  })

  it('is closed if Stop comes while it is being opened', async () => {
    const opened = Promise.withResolvers<object>()
    const { events, page } = await chatWith([], () => opened.promise)
    const sent = page.sendMessage({ text: 'Where?' })
    await expect.poll(() => events).toEqual(['open'])
    await page.cancel()
    await sent
    opened.resolve({})
    await expect.poll(() => events).toEqual(['open', 'abort 0', 'close'])
  })

  it.each<[string, Reply, object]>([
    ['an outage', { status: 500 }, {}],
    ['a refused option', say('No.'), { maxRetries: 1 }],
    ['an invalid setting', say('No.'), { maxOutputTokens: -1 }],
  ])('hears once of %s, and is closed', async (_, reply, more) => {
    const { events, page } = await chatWith(Array(4).fill(reply), () => more)
    await page.sendMessage({ text: 'Where?' })
    expect([page.status, events]).toEqual(['error', ['open', 'error', 'close']])
  })

  it.each(['its node stops', 'its run ends without this worker'])(
    'is closed when %s',
    async (how) => {
      const { events, node, page, stored } = await chatWith([LATER])
      void page.sendMessage({ text: 'Where?' })
      await isSuspended(node)
      if (how === 'its node stops') await node.stop()
      else
        await node.workflows
          .get('chat', (await stored())?.runId ?? '')
          .cancel('stuck', { force: true })
      await expect.poll(() => events).toEqual(['open', 'close'])
    },
  )

  it.each([
    [{}, ['open', 'start', 'close', 'open', 'end', 'close']],
    [{ onClose: undefined }, ['open', 'start', 'abort 0', 'open', 'end']],
  ] as const)('is opened again by the next worker (%o)', async (more, expected) => {
    const [node, store] = [(await createNode(QUIET)).untyped, memoryStore()]
    const traced: string[] = []
    const names = ['onStart', 'onStepEnd', 'onError', 'onAbort', 'onEnd']
    const integrations = Object.fromEntries(names.map((name) => [name, () => traced.push(name)]))
    const choose = ({ writer }: AnswerTurn): Partial<AnswerOptions> => {
      writer.write({ type: 'data-note', data: 'opened' })
      return { ...more, onStart: () => void events.push('start'), telemetry: { integrations } }
    }
    const options = { ...LIMITED, store }
    const { answer, events, page, worker } = await chatWith(
      [use('find'), LATER, say('Here.')],
      choose,
      options,
      node,
    )
    const sent = page.sendMessage({ text: 'Where?' })
    await isPaused(node)
    await worker.stop()
    for (const action of ['load', 'send', 'stop']) node.unregister(`chat.${action}`)
    serveChat(node, { ...options, answer })
    await node.callWith({ kwargs: { name: 'model' } }, 'queue_limit_resume')
    await sent
    expect([textsOf(page.messages)[1], dataIn(page), events]).toEqual([
      'Looking. Here.',
      ['opened'],
      expected,
    ])
    expect(traced).toEqual(['onStart', 'onStepEnd', 'onAbort', 'onStart', 'onStepEnd', 'onEnd'])
  })
})

it('keeps its time limit through a wait after an approval', async () => {
  const { events, page } = await chatWith([use('pay'), LATER], ({ body }) =>
    body ? { timeout: 500 } : {},
  )
  await page.sendMessage({ text: 'Pay.' })
  await approve(page, { body: {} })
  expect(events).toEqual(['open', 'end', 'close', 'open', 'abort 0', 'close'])
})

describe('a time limit', () => {
  const find = tool({
    inputSchema,
    execute: (_, { abortSignal }) =>
      new Promise<string>((_, reject) => abortSignal?.addEventListener('abort', reject)),
  })

  it.each([
    [500, LATER],
    [{ stepMs: 500 }, LATER],
    [{ totalMs: 500, stepMs: 600_000 }, use('find')],
  ])('of %j also ends a wait or a tool', async (timeout, reply) => {
    const { events, open, page } = await chatWith([reply], () => ({ timeout, tools: { find } }))
    await page.sendMessage({ text: 'Where?' })
    expect([page.status, events]).toEqual(['ready', ['open', 'abort 0', 'close']])
    expect(textsOf((await open()).messages)).toEqual(textsOf(page.messages))
  })
})

describe('a transform', () => {
  it('closes the connection to the provider when it stops the stream', async () => {
    const { page, script } = await chatWith([ENDINGS.guarded], () => ({
      experimental_transform: guardrail,
    }))
    await page.sendMessage({ text: 'The code?' })
    await expect.poll(() => script.closedEarly).toEqual([0])
  })

  it.each(['tool-call', 'tool-result'])('may stop at a %s without a last part', async (type) => {
    const { events, page, script, stored } = await chatWith([use('find')], () => ({
      experimental_transform: ({ stopStream }) =>
        new TransformStream({
          transform: (part, next) => (part.type === type ? stopStream() : next.enqueue(part)),
        }),
    }))
    await page.sendMessage({ text: 'Where?' })
    expect([page.status, script.requests.length, events]).toEqual(['ready', 1, ['open', 'close']])
    expect(textsOf((await stored())?.messages)).toEqual(['Where?', 'Looking. '])
  })

  it('may hold back a whole step', async () => {
    function experimental_transform() {
      const held: unknown[] = []
      return new TransformStream({
        transform(part, next) {
          held.push(part)
          if (/^(?:finish|error)/.test(part.type))
            for (const one of held.splice(0)) next.enqueue(one)
        },
      })
    }
    const { page } = await chatWith([use('find'), { status: 500 }, say('Here.')], () => ({
      experimental_transform,
    }))
    await page.sendMessage({ text: 'Where?' })
    expect(textsOf(page.messages)).toEqual(['Where?', 'Looking. Here.'])
  })
})

describe('a written part', () => {
  it('appears once, whichever code writes it and whichever call fails', async () => {
    const broken = Promise.withResolvers<void>()
    const cut: Reply = { ...say('In Rome'), until: broken.promise, fault: 'cut' }
    let outside: ChatWriter | undefined
    const { open, page } = await chatWith([cut, use('find'), cut, say('Here.')], ({ writer }) => {
      outside = writer
      const note = (data: string) => writer.write({ type: 'data-note', data })
      note('answer')
      return {
        tools: { find: tool({ inputSchema, execute: () => note('tool') }) },
        onStart: () => note('start'),
        prepareStep: ({ stepNumber }) => void note(`step ${stepNumber}`),
        onChunk: ({ chunk }) => void (chunk.type === 'start-step' && note('call')),
        onEnd: () => note('end'),
      }
    })
    const sent = page.sendMessage({ text: 'Where?' })
    await expect.poll(() => textsOf(page.messages)[1]).toBe('In Rome')
    outside?.write({ type: 'data-note', data: 'title' })
    expect(() => outside?.write({ type: 'finish' } as never)).toThrow(/use data-NAME/)
    broken.resolve()
    await sent
    expect(dataIn(page)).toEqual([
      'answer',
      'start',
      'step 0',
      'call',
      'title',
      'tool',
      'step 1',
      'call',
      'end',
    ])
    expect((await open()).messages).toEqual(asJson(page.messages))
  })
})

describe('an error for the user', () => {
  const NO_CREDITS = 'You have no credits left.'
  const refuse = (): never => {
    throw new UserFacingError(NO_CREDITS)
  }

  it.each<[string, () => Partial<AnswerOptions>]>([
    ['the function answer', refuse],
    ['the first prepareStep', () => ({ prepareStep: refuse })],
    [
      'a later prepareStep',
      () => ({ prepareStep: ({ stepNumber }) => (stepNumber ? refuse() : {}) }),
    ],
    [
      'a transform',
      () => ({
        experimental_transform: () =>
          new TransformStream({
            transform: (part, next) => (part.type === 'text-delta' ? refuse() : next.enqueue(part)),
          }),
      }),
    ],
  ])('from %s is not retried, and is shown until the next question', async (_, failing) => {
    const { open, page } = await chatWith(
      [use('find'), say('Here.')],
      ({ body }) => (body ? {} : failing()),
      { modelSteps: { retryDelayMs: 900_000 } },
    )
    await page.sendMessage({ text: 'Where?' })
    const reloaded = await open()
    expect([page.error?.message, reloaded.error?.message]).toEqual([NO_CREDITS, NO_CREDITS])
    await reloaded.regenerate({ body: { hasPaid: true } })
    expect([reloaded.status, (await open()).status]).toEqual(['ready', 'ready'])
  })

  it('lets a reloaded page remove the failed turn', async () => {
    const { open, page, stored } = await chatWith([say('Now.')], ({ body }) =>
      body ? refuse() : {},
    )
    await page.sendMessage({ text: 'Where?' }, { body: {} })
    const reloaded = await open()
    reloaded.messages = []
    await reloaded.sendMessage({ text: 'When?' })
    expect(textsOf((await stored())?.messages)).toEqual(['When?', 'Now.'])
  })

  it('comes from onError, which gets the original error', async () => {
    const onError = (error: unknown) => {
      if (error instanceof RpcError) return error.message
      if (Object(error).responseBody.includes('too_long')) return 'Begin a new chat.'
      throw error
    }
    const { open, page } = await chatWith(
      [{ status: 400, code: 'too_long' }, { status: 401 }],
      ({ body }) => (body ? Promise.reject(new RpcError({ code: 402, message: NO_CREDITS })) : {}),
      { onError, modelSteps: { retryDelayMs: 900_000 } },
    )
    const shown: unknown[] = []
    for (const options of [{ body: {} }, {}, {}]) {
      await page.sendMessage({ text: 'Well?' }, options)
      shown.push([page.error?.message, (await open()).error?.message])
    }
    expect(shown).toEqual([
      [NO_CREDITS, NO_CREDITS],
      ['Begin a new chat.', 'Begin a new chat.'],
      [expect.stringMatching(/its log says why/), undefined],
    ])
  })
})

it('keeps the body through approvals and reloads, and forgets it with the end of its answer', async () => {
  const bodies: unknown[] = []
  const { open, page, stored } = await chatWith(
    [use('pay'), use('pay'), use('pay'), say('Paid.'), say('Yes.')],
    ({ body }) => {
      bodies.push(Object(body).model)
      return {}
    },
  )
  await page.sendMessage({ text: 'Pay.' }, { body: { model: 'large' } })
  await approve(await open())
  await approve(await open(), { body: { model: 'other' } })
  await approve(await open())
  expect(await stored()).not.toHaveProperty('body')
  await (await open()).sendMessage({ text: 'Sure?' })
  expect(bodies).toEqual(['large', 'large', 'other', 'other', undefined])
})

it.each([
  ['an error', () => Promise.reject(new Error('the key is hunter2')), 'the tool has failed'],
  ['any other value', () => Promise.reject({ key: 'hunter2' }), 'the tool has failed'],
  ['a UserFacingError', () => Promise.reject(new UserFacingError('sold out')), 'sold out'],
  ['an RpcError', () => Promise.reject(new RpcError({ code: 409, message: 'taken' })), 'taken'],
])(
  'shows the user and the model only the errors of tools that are for them: %s',
  async (_, execute, shown) => {
    const logSink = vi.fn()
    const node = await createNode({ ...QUIET, logLevel: 'WARNING' }, { logSink })
    const tools = { find: tool({ inputSchema, execute: (): Promise<string> => execute() }) }
    const { page, script, stored } = await chatWith(
      [use('find'), say('Sorry.')],
      () => ({ tools }),
      {},
      node,
    )
    await page.sendMessage({ text: 'Where?' })
    for (const seen of [page.messages, script.requests, await stored()]) {
      expect(JSON.stringify(seen)).toContain(shown)
      expect(JSON.stringify(seen)).not.toContain('hunter2')
    }
    const lines = logSink.mock.calls.filter(([line]) => /tool 'find' of run .* failed/.test(line))
    expect(lines).toHaveLength(shown.includes('failed') ? 1 : 0)
  },
)

describe('the body of a request', () => {
  const body = { key: 'secret', padding: 'x'.repeat(5_000) }
  const OPEN: Reply = { ...say('Well'), until: NEVER }

  async function chatWithBodies(replies: Reply[], ofFirst: Partial<AnswerOptions> = {}) {
    const bodies: unknown[] = []
    const store = memoryStore()
    const save = vi.spyOn(store, 'save')
    const more = ({ body }: AnswerTurn) => (bodies.push(body) === 1 ? ofFirst : {})
    const site = await chatWith(replies, more, { store })
    return {
      ...site,
      store,
      bodies,
      wasSaved: () => JSON.stringify(save.mock.calls).includes(body.key),
    }
  }

  it('is neither saved nor inherited if its answer completes', async () => {
    const replies = [use('find'), say('Here.'), say('More.'), say('Again.')]
    const { bodies, page, wasSaved } = await chatWithBodies(replies)
    await page.sendMessage({ text: 'Where?' }, { body })
    await page.sendMessage()
    await page.regenerate()
    expect([wasSaved(), bodies]).toEqual([false, [body, undefined, undefined]])
  })

  it.each([false, true])('is inherited after a stop (force: %s)', async (force) => {
    const { bodies, node, open, page, stored, wasSaved } = await chatWithBodies([OPEN, say('.')])
    const asked = page.sendMessage({ text: 'Where?' }, { body })
    await expect.poll(() => textsOf(page.messages)).toContain('Well')
    const run = node.workflows.get('chat', (await stored())?.runId ?? '')
    await run.cancel('enough', { force })
    await Promise.allSettled([asked, run.result()])
    await (await open()).sendMessage()
    expect([wasSaved(), bodies]).toEqual([false, [body, body]])
    expect(JSON.stringify(await stored())).not.toContain('body')
  })

  it.each([
    ['a failure', { status: 400 }, {}, 1],
    ['a time limit', OPEN, { timeout: 500 }, 1],
    ['a time limit, if its run cannot keep it', OPEN, { timeout: 500 }, 5_000],
  ])('is inherited but not saved after %s', async (_, reply, options, words) => {
    const { bodies, open, page, wasSaved } = await chatWithBodies([reply, say('.')], options)
    await page.sendMessage({ text: 'Where? '.repeat(words) }, { body })
    const reloaded = await open()
    void reloaded.sendMessage()
    await expect.poll(() => bodies).toEqual([body, body])
    await reloaded.cancel()
    expect(wasSaved()).toBe(false)
  })

  it('is inherited but not saved through several approvals', async () => {
    const { bodies, open, page, wasSaved } = await chatWithBodies([
      use('pay'),
      use('pay'),
      say('.'),
    ])
    await page.sendMessage({ text: 'Pay.' }, { body })
    await approve(await open())
    await approve(await open())
    expect([wasSaved(), bodies]).toEqual([false, [body, body, body]])
  })

  it('must come with an approval that has outlasted its run', async () => {
    const { bodies, open, page, store, stored } = await chatWithBodies([use('pay'), say('Paid.')])
    await page.sendMessage({ text: 'Pay.' }, { body })
    const chat = (await stored()) as StoredChat
    Object.assign(chat.bodyInRun ?? {}, { heldBy: 'a-pruned-run' })
    vi.spyOn(store, 'load').mockReturnValue(chat)
    const reloaded = await open()
    await approve(reloaded)
    expect([reloaded.error?.message, bodies.length]).toEqual([
      expect.stringContaining('no longer'),
      1,
    ])
    vi.mocked(store.load).mockRestore()
    await approve(await open(), { body })
    expect(bodies).toEqual([body, body])
  })

  it('is inherited from a chat that has stored it, and then removed', async () => {
    const { bodies, open, page, store, stored } = await chatWithBodies([use('pay'), say('Paid.')])
    const save = vi.mocked(store.save)
    await page.sendMessage({ text: 'Pay.' }, { body: {} })
    const { bodyInRun, ...chat } = (await stored()) as StoredChat
    await store.save(save.mock.calls[0]?.[0] as never, {
      ...chat,
      body: bodyInRun && { ...bodyInRun, value: body },
    })
    await approve(await open())
    expect(bodies).toEqual([{}, body])
    expect(JSON.stringify(await stored())).not.toContain('body')
  })
})

it.each([
  [{ stepMs: 100 }, 1],
  [{ totalMs: 100, stepMs: 600_000 }, 0],
])('warns once if stepMs leaves answers empty, given %j', async (timeout, count) => {
  const warn = vi.fn()
  const node = await createNode({ ...QUIET, logLevel: 'WARNING' }, { logSink: warn })
  const { page } = await chatWith([LATER, LATER], () => ({ timeout }), {}, node)
  for (const text of ['Where?', 'Hello?']) await page.sendMessage({ text })
  const warnings = warn.mock.calls.filter(([text]) => /stepMs.*modelSteps/.test(text))
  expect(warnings).toHaveLength(count)
})

it('repeats a model call that hangs for longer than the timeoutMs of modelSteps', async () => {
  const replies = [{ blocks: [], until: NEVER }, ...Array<Reply>(20).fill(say('Hello.'))]
  const modelSteps = { timeoutMs: 1_000, retries: 20, retryDelayMs: 1 }
  const { page } = await chatWith(replies, undefined, { modelSteps })
  await page.sendMessage({ text: 'Hi.' })
  expect(textsOf(page.messages)).toEqual(['Hi.', 'Hello.'])
})

it('lets a team read, approve and stop the answers of a shared chat, and keeps others out', async () => {
  const users: unknown[] = []
  const teams: Record<string, string> = { ada: 'sales', bob: 'sales', eve: 'support' }
  const { clientOf, open, page, store } = await chatWith(
    [use('pay'), { ...say('Paid'), until: NEVER }],
    ({ user }) => ({ instructions: `${users.push(user.id)}` }),
    { ownerOf: async ({ id }) => teams[id] },
  )
  await page.sendMessage({ text: 'Pay.' })
  const bob = await openPage(await clientOf('bob'), 'first')
  const approved = approve(bob)
  await expect.poll(() => textsOf(bob.messages)).toEqual(['Pay.', 'Looking. Paid'])
  const eve = await clientOf('eve')
  const { runId } = (await store.load({ userId: 'sales', chatId: 'first' })) ?? {}
  expect((await openPage(eve, 'first')).messages).toEqual([])
  await expect(eve.call('chat.stop', runId)).rejects.toMatchObject({ rpcCode: 403 })
  await expect(openPage(await clientOf('guest'), 'first')).rejects.toMatchObject({ rpcCode: 403 })
  const ada = await open()
  await ada.cancel()
  await Promise.all([approved, ada.resumed])
  expect([textsOf(ada.messages), users]).toEqual([textsOf(bob.messages), ['ada', 'bob']])
})

it('lets a member follow only the runs of the chats that are shared, also after their end', async () => {
  const { client, clientOf, store, worker } = await chatWith(
    [say('Ours'), say('Mine')],
    undefined,
    {
      ownerOf: ({ id }, chatId) => (chatId === 'first' ? 'ada' : id),
    },
  )
  async function runOf(chatId: string) {
    await (await openPage(client, chatId)).sendMessage({ text: 'Whose? '.repeat(500) })
    return (await store.load({ userId: 'ada', chatId }))?.runId ?? ''
  }
  const [shared, own] = [await runOf('first'), await runOf('private')]
  const bob = await clientOf('bob')
  expect(await bob.job('workflow.chat', shared).status()).toMatchObject({ state: 'completed' })
  expect(await bob.job('workflow.chat', own).status()).toMatchObject({ state: 'unknown' })
  expect(await worker.canFollow({ id: 'bob' }, { queue: 'mails', id: shared })).toBe(false)
})

it.each(['another member', 'a later run'])('does not pass a stored body to %s', async (heir) => {
  const bodies: unknown[] = []
  const { clientOf, page, store, stored } = await chatWith(
    [use('pay'), say('Paid.')],
    ({ body }) => ({ instructions: `${bodies.push(body)}` }),
    { ownerOf: () => 'ada' },
  )
  await page.sendMessage({ text: 'Pay.' }, { body: { key: 'secret' } })
  // A stored chat may have the body of a run before its latest one.
  const copied = { messages: [], ...(await stored()), runId: 'later' }
  if (heir === 'a later run') await store.save({ userId: 'ada', chatId: 'first' }, copied)
  await approve(await openPage(await clientOf(heir === 'a later run' ? 'ada' : 'bob'), 'first'))
  expect(bodies).toEqual([{ key: 'secret' }, undefined])
})

it.each([
  ['new', 'model-1'],
  ['continued', 'tools-0'],
])('adds no step to a stored run that has %s and %s, but no options', async (beginning, name) => {
  const { answer, client, node, store, worker } = await chatWith([])
  await worker.stop()
  const older = node.workflow('chat', async (run) => {
    await run.step('question', () => beginning)
    await run.step(name, () => ({ isLast: true }))
    throw new Error('interrupted')
  })
  const request = { chatId: 'first', runId: null, messages: [], replies: [] }
  const id = String(await client.call('chat.send', JSON.stringify(request)))
  const run = node.workflows.get('chat', id)
  await expect(run.result()).rejects.toThrow('interrupted')
  await older.stop()
  for (const action of ['load', 'send', 'stop']) node.unregister(`chat.${action}`)
  serveChat(node, { store, answer })
  await run.retry()
  await run.result()
  const steps = (await node.jobs.details(run.queue, id))?.steps.map((step) => step.name)
  expect(steps).toContain('save')
  expect(steps).not.toContain('options')
})

describe('a question of the server', () => {
  const question = { user: { id: 'ada' }, chatId: 'first', text: 'Draft a reply.' }

  it('has the tags of the chat, like that of a browser, and its own tags too', async () => {
    const { node, page, worker } = await chatWith([say('One.'), say('Two.')], undefined, {
      tags: (user) => ({ customer: user.id }),
    })
    await page.sendMessage({ text: 'Hello' })
    await expect(worker.ask({ ...question, tags: new Map() as never })).rejects.toThrow('tags')
    await expect(worker.ask({ ...question, tags: { customer: 'bob' } })).rejects.toThrow(
      "tag 'customer'",
    )
    await worker.ask({ ...question, tags: { customer: 'ada', ticket: '7' } })
    const { runs } = await node.workflows.list({
      tags: { customer: 'ada' },
    })
    expect(runs.map(({ tags }) => tags.ticket)).toEqual(['7', undefined])
  })

  it('is asked once by a step that is repeated, and the user approves its tool', async () => {
    const { node, open, worker } = await chatWith([use('pay'), say('Paid.')])
    node.workflow('ticket', (run) =>
      run.step(
        'draft',
        async ({ attempt, idempotencyKey }) => {
          const answer = await worker.ask({ ...question, idempotencyKey })
          if (attempt === 1) throw new Error('the result is lost')
          return textsOf([answer])
        },
        { retryDelayMs: 1 },
      ),
    )
    expect(await (await node.workflows.start('ticket', null)).result()).toEqual(['Looking. '])
    const page = await open()
    await approve(page)
    expect(textsOf(page.messages)).toEqual([question.text, 'Looking. Paid.'])
  })

  it.each<[string, Reply, Partial<AnswerOptions>]>([
    ['failed', { status: 401 }, {}],
    ['was stopped', LATER, { timeout: 50 }],
  ])('says that its answer %s, also after a later question', async (ending, reply, more) => {
    const { model } = (await startProvider())('chat', [reply])
    const { worker } = await chatWith([say('Two')], ({ body }) => (body ? { ...more, model } : {}))
    const ask = () => worker.ask({ ...question, body: {}, idempotencyKey: 'first' })
    await expect(ask()).rejects.toThrow(ending)
    await worker.ask(question)
    await expect(ask()).rejects.toThrow(ending)
  })

  it('keeps its answer after a later question, but not after an edit', async () => {
    const { open, stored, worker } = await chatWith([say('One'), say('Two'), say('Other')])
    const ask = () => worker.ask({ ...question, idempotencyKey: 'first' })
    const answer = await ask()
    await worker.ask(question)
    expect(await ask()).toEqual(answer)
    const page = await open()
    await page.sendMessage({ text: 'Edited.', messageId: page.messages[0]?.id ?? '' })
    await expect(ask()).rejects.toThrow('replaced')
    expect((await stored())?.endings).toEqual({})
  })

  it('is refused while an approval is open', async () => {
    const { page, worker } = await chatWith([use('pay'), say('Paid.'), say('Draft')])
    await page.sendMessage({ text: 'Pay.' })
    await expect(worker.ask(question)).rejects.toMatchObject({ rpcCode: 409 })
    await approve(page)
    expect(textsOf([await worker.ask(question)])).toEqual(['Draft'])
  })

  it('lets its run sleep through an approval, without using a retry or holding a permit', async () => {
    const replies = [use('pay'), say('Other'), say('Paid.'), say('Draft')]
    const { node, page, stored, worker } = await chatWith(replies)
    await page.sendMessage({ text: 'Pay.' })
    const options = { retries: 0, limit: { name: 'drafts', concurrency: 1 } }
    node.workflow('ticket', async (run, chatId: string) =>
      textsOf([await worker.askInRun(run, 'draft', { ...question, chatId }, options)]),
    )
    const run = await node.workflows.start('ticket', 'first')
    const steps = async () => (await node.jobs.details(run.queue, run.id))?.steps ?? []
    await expect.poll(async () => (await steps()).length).toBeGreaterThan(1)
    expect(await (await node.workflows.start('ticket', 'second')).result()).toEqual(['Other'])
    await approve(page)
    expect(await run.result()).toEqual(['Draft'])
    expect((await stored())?.messages).toHaveLength(4)
  })

  it('takes its turn after other answers, and rejects if its own fails', async () => {
    const { open, worker } = await chatWith([say('One'), say('Two'), say('Three'), { status: 401 }])
    const answers = await Promise.all([1, 2, 3].map(() => worker.ask(question)))
    expect(textsOf(answers).sort()).toEqual(['One', 'Three', 'Two'])
    for (const _ of [1, 2])
      await expect(worker.ask({ ...question, idempotencyKey: 'last' })).rejects.toMatchObject({
        code: 'non_retryable',
      })
    expect((await open()).messages).toHaveLength(8)
  })
})

describe("a provider's wait", () => {
  async function expectPause(model: AnswerOptions['model'], options?: Partial<ChatOptions>) {
    const { node, open } = await startSite({ ...LIMITED, ...options, answer: { model } })
    const page = await open()
    void page.sendMessage({ text: 'Where?' })
    await isPaused(node)
    await isSuspended(node)
    expect(page.error).toBeUndefined()
  }

  it("is read from the body of Google's refusal", async () => {
    const details = [{ '@type': 'type.googleapis.com/google.rpc.RetryInfo', retryDelay: '600.5s' }]
    const error = { code: 429, message: 'over the quota', status: 'RESOURCE_EXHAUSTED', details }
    const { url } = await serve((_, response) =>
      response.writeHead(429).end(JSON.stringify({ error }, null, 2)),
    )
    await expectPause(
      createGoogleGenerativeAI({ baseURL: url, apiKey: 'mock' })('gemini-2.5-flash'),
    )
  })

  it("is read from an error inside OpenAI's stream", async () => {
    const error = {
      type: 'tokens',
      code: 'rate_limit_exceeded',
      message: 'Please try again in 9m59.5s.',
    }
    const event = JSON.stringify({ type: 'error', sequence_number: 1, error })
    const { url } = await serve((_, response) => response.end(`data: ${event}\n\n`))
    await expectPause(realModel('responses', url))
  })

  it('is read from the header of a 403', async () => {
    await expectPause((await startProvider())('anthropic', [{ ...LATER, status: 403 }]).model)
  })

  it('is read from the member retryAfter', async () => {
    const { model } = (await startProvider())('chat', [])
    const wrapStream = () => Promise.reject(Object.assign(new Error('later'), { retryAfter: 600 }))
    await expectPause(wrapLanguageModel({ model, middleware: { wrapStream } }))
  })

  it.each<[string, (error: unknown) => number]>([
    ['throws', (error) => Object(error).missing.wait],
    ['returns NaN', () => Number.NaN],
  ])('is read from the usual forms if the hook %s', async (_, retryAfterMs) => {
    await expectPause((await startProvider())('chat', [LATER]).model, { retryAfterMs })
  })

  it('is found by the hook in any other form', async () => {
    const { model } = (await startProvider())('chat', [
      { status: 400, headers: { 'x-wait': '600000' } },
    ])
    await expectPause(model, {
      retryAfterMs: (error) => Number(Object(error).responseHeaders['x-wait']),
    })
  })
})
