/** An application that puts a different marker into every value that it can hand to MPREG. */
import { simulateReadableStream } from 'ai'
import { MockLanguageModelV3 } from 'ai/test'
import { DrizzleQueryError } from 'drizzle-orm'
import * as v from 'valibot'
import { expect } from 'vitest'
import { serveChat } from '../../../src/ai.ts'
import { defineContract } from '../../../src/index.ts'
import { MARKERS as M } from './markers.ts'
import { type Site, TOKENS } from './site.ts'

/** The doctor ignores a single failure. */
const FAILURES = 6
const NO_RETRIES = { maxRetries: 0 }
const ONCE = { retries: 0 }
const WAIT = { timeout: 60_000 }
const YEARLY = '0 0 29 2 *'

/**
 * Resolves when the failures have reached the measurements, the alerts and the traces.
 * @param start These options are added to every start, submission, message, schedule and chat.
 */
export async function plantMarkers(site: Site, start: object = {}): Promise<void> {
  await Promise.all(
    [
      plantRun,
      plantFailedRuns,
      plantJobs,
      plantMessages,
      plantEvents,
      plantRefusals,
      plantChat,
    ].map((plant) => plant(site, start)),
  )
  const steps = async () => (await site.ask('/mgmt/v1/work?kind=step')).text()
  await expect.poll(steps, WAIT).toContain('call/look')
  await expect.poll(() => JSON.stringify(site.alerts.posted), WAIT).toContain('dead letters')
  await expect.poll(() => JSON.stringify(site.traces.posted), WAIT).toContain('lookUp')
}

async function plantRun({ ask, node }: Site, start: object): Promise<void> {
  await node.workflow('child', () => M.childResult).ready
  await node.workflow('order', async (run, input) => {
    if (input === M.nextInput) return M.result
    run.reportProgress(M.progress)
    await run.step('write', async ({ output }) => {
      await output.write(M.output)
      return M.stepResult
    })
    await run.child('child', 'child', M.childInput)
    await run.answer('quote', () => M.answer, { refuse: (asked) => asked === 0 && M.refusal })
    await run.waitFor('paid')
    await run.waitFor('approved')
    return input === M.input ? run.continueAsNew(M.nextInput) : M.result
  }).ready
  // The first run drops its records when it continues, and the second one keeps them.
  for (const input of [M.input, [M.input]]) {
    const run = await node.workflows.start('order', input, start)
    await expect(run.request('quote', 0)).rejects.toThrow(M.refusal)
    expect(await run.request('quote', M.request)).toBe(M.answer)
    await run.signal('paid', M.signal)
    const signal = { job_ids: [run.id], signal: 'approved', value: M.operatorSignal }
    const sent = await ask('/mgmt/v1/queue/workflow.order/job-signal', TOKENS.operator, signal)
    expect(sent.status).toBe(200)
    expect(await run.result()).toBe(M.result)
  }

  await node.workflow('wait', (run, input) =>
    input === M.nextInput ? run.waitFor('never') : run.continueAsNew(M.nextInput),
  ).ready
  await node.workflows.start('wait', null, start)
  for (const reason of [`${M.cancelWord} has left`, `${M.cancelAddress}@example.org has left`])
    await (await node.workflows.start('wait', null, start)).cancel(reason)
  await node.workflows.schedule('wait', 'yearly', { cron: YEARLY, input: M.runSchedule, ...start })
}

async function plantFailedRuns({ connect, node }: Site, start: object): Promise<void> {
  node.register('lookUp', () => failQuery(M.callQuery, M.callCause))
  node.register('greet', () => failPlainly(M.callWord))
  const client = await connect()
  const headers = { note: M.header }
  let hooks = 0
  const onFailed = () => hooks++ === 0 && failQuery(M.hookQuery, M.hookCause)
  const workers = {
    query: client.workflow('query', (run) =>
      run.step('save', () => failQuery(M.stepQuery, M.stepCause), ONCE),
    ),
    word: node.workflow('word', (run) =>
      run.step(
        'save',
        async (step) => {
          await step.saveCheckpoint(M.checkpoint)
          failPlainly(M.stepWord, new Error(`${M.causeWord} has moved`))
        },
        { ...ONCE, checkpoint: '' },
      ),
    ),
    body: client.workflow('body', () => failPlainly(M.runWord), { onFailed, queue: NO_RETRIES }),
    parent: node.workflow('parent', (run) => run.child('child', 'query', null)),
    call: node.workflow('call', async (run) => {
      await run.callWith(ONCE, 'greet', 'greet', M.callArgument).catch(() => {})
      await run.callWith(ONCE, 'look', 'lookUp', M.callArgument)
    }),
  }
  for (const [name, worker] of Object.entries(workers)) {
    await worker.ready
    await repeat(async () => {
      const run = await node.workflows.start(name, M.failedInput, { headers, ...start })
      // The application itself still gets the whole error.
      await expect(run.result()).rejects.toThrow(/xa[a-z]+ax/)
    })
  }
  await expect.poll(() => hooks, WAIT).toBeGreaterThan(0)
}

async function plantJobs({ node }: Site, start: object): Promise<void> {
  await node.declareQueue('reports', NO_RETRIES)
  node.consume('reports', (job) => {
    job.reportProgress(M.jobProgress)
    if (job.payload === 'query') failQuery(M.jobQuery, M.jobCause)
    if (job.payload === 'word') failPlainly(M.jobWord)
    return M.dependencyResult
  })
  await node.declareQueue('books')
  for (const payload of [M.jobPayload, 'query', 'word'])
    await repeat(async () => {
      const job = await node.submit('reports', payload, start)
      await node.submit('books', M.jobPayload, { after: [job], ...start })
      await job.result().catch(() => {})
    })
}

async function plantEvents({ node }: Site, start: object): Promise<void> {
  const on = { event: 'noted', key: 'id', batch: { max: 2, maxMs: 3_600_000 } }
  await node.untyped.workflow('digest', (_run, notes) => notes, { on }).ready
  const send = async (text: string) =>
    (await node.events.send('noted', { id: 1, text }, start)).effects()
  await send(M.event)
  const [full] = await send(M.event)
  expect(await node.workflows.get('digest', `${full?.runId}`).result()).toMatchObject([
    { text: M.event },
    { text: M.event },
  ])
  await send(M.collectedEvent)
}

async function plantMessages({ ask, connect, node }: Site, start: object): Promise<void> {
  const client = await connect()
  await node.declareQueue('unread')
  await node.send('unread', M.message, { headers: { note: M.messageHeader }, ...start })
  await client.queues.schedule('unread', 'yearly', {
    cron: YEARLY,
    payload: M.queueSchedule,
    ...start,
  })
  for (const queue of ['mails', 'texts']) {
    await node.declareQueue(queue, NO_RETRIES)
    await repeat(() => node.send(queue, M.deadLetter, start))
  }
  client.consume('mails', () => failQuery(M.messageQuery, M.messageCause))
  node.consume('texts', () => failPlainly(M.messageWord))
  const error = `no mailbox ${M.soughtAddress}@example.org`
  expect((await ask('/mgmt/v1/queue/unread/redrive', TOKENS.operator, { error })).status).toBe(409)
}

/** Only the worker has the contract, so the values are stored before they are refused. */
async function plantRefusals({ connect, node }: Site, start: object): Promise<void> {
  // Unlike Zod, Valibot quotes the value that it refuses.
  const contract = defineContract({
    queues: { counts: v.number() },
    workflows: { count: { input: v.number(), signals: { add: v.number() } } },
  })
  const worker = await connect({ contract })
  await node.declareQueue('counts', NO_RETRIES)
  worker.consume('counts', () => {})
  await node.send('counts', M.refusedMessage, start)
  await worker.workflow('count', (run) => run.waitFor('add')).ready
  const refused = await node.workflows.start('count', M.refusedInput, start)
  await expect(refused.result()).rejects.toThrow(M.refusedInput)
  const run = await node.workflows.start('count', 1, start)
  await run.signal('add', M.refusedSignal)
  await expect(run.result()).rejects.toThrow(M.refusedSignal)
}

async function plantChat({ node }: Site, start: object): Promise<void> {
  const chunks = [
    { type: 'text-start', id: 'a' },
    { type: 'text-delta', id: 'a', delta: M.chatAnswer },
    { type: 'text-end', id: 'a' },
    {
      type: 'finish',
      finishReason: { unified: 'stop' },
      usage: { inputTokens: {}, outputTokens: {} },
    },
  ] as never[]
  const model = new MockLanguageModelV3({
    doStream: async () => ({ stream: simulateReadableStream({ chunks }) }),
  })
  let saved: unknown
  const chat = serveChat(node, {
    answer: { model },
    store: {
      load: () => saved as undefined,
      save(_key, stored) {
        saved = stored
      },
    },
  })
  await chat.ready
  await chat.ask({ user: { id: 'ada' }, chatId: 'help', text: M.chatQuestion, ...start })
  await expect.poll(() => JSON.stringify(saved), WAIT).toContain(M.chatAnswer)
}

function failQuery(parameter: string, quoted: string): never {
  const cause = Object.assign(new Error(`invalid input syntax for type uuid: "${quoted}"`), {
    code: '22P02',
    details: { row: M.errorDetails },
  })
  cause.stack += `\nwhile saving ${M.errorStack}`
  throw new DrizzleQueryError('insert into "receipts" values ($1)', [parameter], cause)
}

function failPlainly(word: string, cause?: Error): never {
  throw Object.assign(new RangeError(`${word} is unknown`, { cause }), { code: 'no_customer' })
}

function repeat(work: () => Promise<unknown>): Promise<unknown> {
  return Promise.all(Array.from({ length: FAILURES }, work))
}
