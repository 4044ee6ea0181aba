/**
 * One case for each public method that takes a payload or returns a result. A case hands over the
 * sample, and resolves with a function that reads what has arrived. If the value is stored or has
 * several receivers, that function gets it anew each time.
 */
import type {
  Call,
  Client,
  Node,
  QueuedMessage,
  RunContext,
  SentEvent,
  ServerMethods,
} from '../../../src/index.ts'
import { JOB_HEADER } from '../../../src/jobs/wire/browser.ts'
import { fleeting, hand, inside, type Sample, sample, spoil, withHeaders } from './receivers.ts'

/** What a case uses. It runs only if the object that is tested has its method. */
export type Api = Client & ServerMethods & Pick<Node, 'ledger' | 'proposals'>

export interface Stage {
  readonly api: Api
  /** The node that has the receivers. */
  readonly node: Node
  /** A name that no other case uses. */
  readonly name: string
}

export type Read = () => unknown
type Case = (stage: Stage) => Promise<Read>

/** The reader of a value that has only one receiver. */
const only =
  (value: unknown): Read =>
  () =>
    structuredClone(value)
const resultOf =
  (job: { result(): Promise<unknown> }): Read =>
  () =>
    job.result()
const CRON = '0 0 1 1 *'

async function first<T>(items: AsyncIterable<T>, isWanted = (_: T) => true): Promise<T> {
  for await (const item of items) if (isWanted(item)) return item
  throw new Error('nothing has arrived')
}

/** Publishes to three subscribers, each of which is read once. */
async function published(
  { name }: Stage,
  subscribe: (topic: string, receive: (message: never) => void) => unknown,
  publish: (topic: string) => unknown,
): Promise<Read> {
  const topic = `news.${name}`
  const arrivals = [0, 1, 2].map(() => Promise.withResolvers<Parameters<typeof withHeaders>[0]>())
  for (const { resolve } of arrivals) await subscribe(topic, resolve)
  await publish(topic)
  return async () => withHeaders(await (arrivals.pop()?.promise as Promise<never>))
}

async function parked({ node }: Stage, send: () => unknown): Promise<Read> {
  await node.anywhere.queues.purge('parked')
  await send()
  return async () => withHeaders((await node.anywhere.queues.peek('parked'))[0] as never)
}

async function scheduled({ name, node }: Stage, schedule: () => unknown): Promise<Read> {
  await schedule()
  return resultOf(await node.workflows.triggerSchedule('headers', name))
}

async function triggered({ api }: Stage, sent: SentEvent | undefined): Promise<Read> {
  const [effect] = (await sent?.effects()) ?? []
  return resultOf(api.workflows.get('echo', `${effect?.runId}`))
}

function runOf({ api }: Stage, work: (run: RunContext, input: never) => unknown) {
  inside.work = work
  return api.workflows.start('inside', null)
}

function jobOf({ api }: Stage, work: (message: QueuedMessage) => unknown) {
  inside.work = work
  return api.submit('inside', null)
}

const inRun =
  (work: Parameters<typeof runOf>[1]): Case =>
  async (stage) =>
    resultOf(await runOf(stage, work))

type Job = Awaited<ReturnType<typeof jobOf>>

function chunkOf(job: Job): Read {
  return async () =>
    ((await first(job.output(), ({ type }) => type === 'chunk')) as { value: unknown }).value
}

/** Reports twice, because a second report waits for the first one. */
async function progressOf(
  begin: (work: (context: { reportProgress(value: never): void }) => unknown) => Promise<Job>,
): Promise<Read> {
  const end = Promise.withResolvers<void>()
  const job = await begin((context) => {
    context.reportProgress('begun' as never)
    hand((value) => context.reportProgress(value as never))
    return end.promise
  })
  const report = await first(job.progress<unknown>(), (one) => one !== 'begun')
  end.resolve()
  await job.result()
  return only(report)
}

async function cached({ api, name }: Stage, put: (key: string) => unknown): Promise<Read> {
  await put(`values:${name}`)
  return () => api.cache.get(`values:${name}`)
}

function shared({ api, name }: Stage): Read {
  return async () => (await api.coordination.get(name))?.value
}

async function stored<T>(stage: Stage, read: (job: Job) => T): Promise<() => T> {
  const job = await stage.node.submit('echo', sample())
  await job.result()
  return () => read(stage.api.job('echo', job.id))
}

const command = (value: Sample) => [{ name: 'one', fun: 'mirror', args: [value] }]

const CALLS: Readonly<Record<string, Case>> = {
  call: async ({ api }) => only(await hand((value) => api.call('mirror', value))),
  'call, to a function that keeps its result': async ({ api }) => only(await api.call('fleeting')),
  'call, to a function that changes its argument': async ({ api, name, node }) => {
    node.register(name, (value: Sample) => spoil(value))
    const value = sample()
    await api.call(name, value)
    return only(value)
  },
  callWith: async ({ api }) =>
    only(await hand((value) => api.callWith({ kwargs: { value } }, 'mirror'))),
  callRaw: async ({ api }) =>
    only((await hand((value) => api.callRaw({}, 'mirror', value))).parse()),
  callTraced: async ({ api }) =>
    only((await hand((value) => api.callTraced({}, 'mirror', value))).result?.parse()),
  request: async ({ api }) => only((await hand((value) => api.request(command(value)))).one),
  requestFull: async ({ api }) =>
    only((await hand((value) => api.requestFull(command(value)))).results.one),
  stream: async ({ api }) => only(await hand((value) => api.stream('mirror', value)).result),
  streamWith: async ({ api }) =>
    only(await hand((value) => api.streamWith({ kwargs: { value } }, 'mirror')).result),
  'call.report': async ({ node }) => {
    inside.work = (call: Call) => hand((value) => call.report(value))
    return only(await first(node.stream('inside')))
  },
}

const TOPICS: Readonly<Record<string, Case>> = {
  publish: (stage) =>
    published(
      stage,
      (topic, receive) => stage.node.subscribe(topic, receive as never),
      (topic) => hand((value, headers) => stage.api.publish(topic, value, headers)),
    ),
  publishAndWait: (stage) =>
    published(
      stage,
      (topic, receive) => stage.node.subscribe(topic, receive as never),
      (topic) => hand((value, headers) => stage.node.publishAndWait(topic, value, headers)),
    ),
  subscribe: (stage) =>
    published(
      stage,
      (topic, receive) => stage.api.subscribe(topic, receive as never),
      (topic) => stage.node.publish(topic, sample()),
    ),
  async messages({ api, name, node }) {
    const patterns = [`news.${name}`]
    const messages = api.messages(patterns, { backlogSeconds: 60 })
    patterns[0] = 'news.other'
    for (const [topic, to] of [
      [name, 'ada'],
      ['other', 'eve'],
    ])
      node.publish(`news.${topic}`, { ...sample(), to })
    return only((await first(messages)).payload)
  },
  publishWithReply: async ({ api }) =>
    only(
      (await hand((value, headers) => api.publishWithReply('question', value, { headers })))
        .payload,
    ),
  async presence({ api, name }) {
    await hand((presence) => api.subscribe(name, () => {}, { presence }))
    return async () => (await api.presence(name))[0]?.data
  },
  async watchPresence({ api, name, node }) {
    hand((presence) => node.subscribe(name, () => {}, { presence }))
    return async () => (await api.watchPresence(name, () => {})).members[0]?.data
  },
}

const QUEUES: Readonly<Record<string, Case>> = {
  /** This is the first batch of its client, so the last message waits for the answer to it. */
  async 'send, behind a first batch'({ api, node }) {
    await node.anywhere.queues.purge('parked')
    const earlier = [api.send('parked', sample()), api.send('parked', sample())]
    await hand((value, headers) => api.send('parked', value, { headers }))
    await Promise.all(earlier)
    return async () => withHeaders((await node.anywhere.queues.peek('parked'))[2] as never)
  },
  send: (stage) =>
    parked(stage, () => hand((value, headers) => stage.api.send('parked', value, { headers }))),
  'send, in a batch': (stage) =>
    parked(stage, () =>
      Promise.all([0, 1].map(() => hand((one) => stage.api.send('parked', one)))),
    ),
  submit: async ({ api }) =>
    resultOf(await hand((value, headers) => api.submit('echo', value, { headers }))),
  async 'submit, in a batch'({ api }) {
    const jobs = [0, 1, 2].map(() => hand((value) => api.submit('echo', value)))
    return resultOf((await Promise.all(jobs))[2] as Job)
  },
  'queues.schedule': (stage) =>
    scheduled(stage, () =>
      hand((payload, headers) =>
        stage.api.queues.schedule('workflow.headers', stage.name, {
          cron: CRON,
          payload,
          headers: Object.assign(headers, { [JOB_HEADER]: '[]' }),
        }),
      ),
    ),
  async 'queues.peek'(stage) {
    await parked(stage, () => stage.node.send('parked', sample()))
    return async () => (await stage.api.queues.peek('parked'))[0]?.payload
  },
  async 'queues.deadLetters'({ api, name, node }) {
    await node.declareQueue(name, { maxRetries: 0 })
    node.consume(name, ({ payload }) => Promise.reject(new Error(`${spoil(payload)}`)))
    await (await node.submit(name, sample())).result().catch(() => {})
    return async () => (await api.queues.deadLetters(name))[0]?.payload
  },
  'queues.sendAnywhere': (stage) =>
    parked(stage, () =>
      hand((value, headers) =>
        stage.node.queues?.sendAnywhere('parked', value, { options: { headers } }),
      ),
    ),
  'queues.sendToClusters': (stage) =>
    parked(stage, () =>
      hand((value) =>
        stage.node.queues?.sendToClusters('parked', value, {
          clusters: [stage.node.settings.clusterId],
        }),
      ),
    ),
  async 'queues.sendAnywhere, to a new queue'({ name, node }) {
    await hand((value) => node.queues?.sendAnywhere(name, value))
    return async () => (await node.anywhere.queues.peek(name))[0]?.payload
  },
  async consume({ api, name, node }) {
    await node.declareQueue(name, { retryBackoffSeconds: 0 })
    const consumer = api.consume(
      name,
      ({ attempt, payload }) => {
        if (attempt === 1) throw new Error(`${spoil(payload)}`)
        queueMicrotask(() => spoil(payload))
        return payload
      },
      { onError() {} },
    )
    const job = await node.submit(name, sample())
    await job.result().finally(() => consumer.stop())
    return resultOf(job)
  },
  async consumeBatch({ api, name, node }) {
    await node.declareQueue(name, { retryBackoffSeconds: 0 })
    await node.send(name, sample())
    const second = Promise.withResolvers<unknown>()
    const consumer = api.consumeBatch(
      name,
      ([message]) => {
        if (message?.attempt === 1) throw new Error(`${spoil(message.payload)}`)
        second.resolve(message?.payload)
      },
      { onError() {} },
    )
    return only(await second.promise.finally(() => consumer.stop()))
  },
  'handle.result': (stage) => stored(stage, (job) => job.result()),
  'handle.status': (stage) => stored(stage, async (job) => (await job.status()).result),
  'handle.watch': (stage) => stored(stage, async (job) => (await first(job.watch())).result),
  'handle.progress': (stage) => progressOf((work) => jobOf(stage, work)),
  'handle.output': async (stage) =>
    chunkOf(await jobOf(stage, ({ output }) => hand((value) => output.write(value)))),
  'message.reportProgress': (stage) => progressOf((work) => jobOf(stage, work)),
  async 'message.dependencies'({ node }) {
    inside.work = async ({ dependencies, results }: QueuedMessage) => {
      spoil(results?.[0])
      spoil((await dependencies())[0]?.result)
      return (await dependencies())[0]?.result
    }
    const after = [await node.submit('echo', sample())]
    const job = node.submit('inside', null, { after })
    after.pop()
    return resultOf(await job)
  },
}

const WORKFLOWS: Readonly<Record<string, Case>> = {
  'workflows.start': async ({ api }) =>
    resultOf(await hand((value, headers) => api.workflows.start('headers', value, { headers }))),
  'workflows.startOrSignal': async ({ api, name: id }) =>
    resultOf(
      await hand((value) =>
        api.workflows.startOrSignal('waiting', null, { id, signal: 'go', value }),
      ),
    ),
  'workflows.startOrSignal, with an input': async ({ api, name: id }) =>
    resultOf(
      await hand((value, headers) =>
        api.workflows.startOrSignal('headers', value, { id, signal: 'go', value: null, headers }),
      ),
    ),
  'workflows.schedule': (stage) =>
    scheduled(stage, () =>
      hand((input, headers) =>
        stage.api.workflows.schedule('headers', stage.name, { cron: CRON, input, headers }),
      ),
    ),
  async 'workflows.fork'({ api, name, node }) {
    const worker = node.workflow(name, (run, input) => run.step('echo', () => input))
    const run = await node.workflows.start(name, sample())
    await run.result()
    await worker.stop()
    const consumer = node.consume(`workflow.${name}`, withHeaders)
    const fork = await hand((_, headers) =>
      api.workflows.fork(name, run.id, { from: 'echo', headers }),
    )
    await fork.result().finally(() => consumer.stop())
    return resultOf(fork)
  },
  async 'handle.signal'({ api }) {
    const run = await api.workflows.start('waiting', null)
    await hand((value) => run.signal('go', value))
    return resultOf(run)
  },
  async 'handle.request'(stage) {
    const run = await runOf(stage, (one) => one.answer('ask', (input) => input))
    return only(await hand((value) => run.request('ask', value)))
  },
  workflow: inRun((run) => {
    // The run still has to store this step when its function returns.
    void run.step('last', () => {})
    return fleeting()
  }),
  'run.step': inRun((run) => run.step('step', fleeting)),
  'run.step, with output': inRun((run) =>
    run.step('step', async ({ output }) => {
      const result = sample()
      void output.write('chunk')
      setImmediate(spoil, result)
      return result
    }),
  ),
  'run.call': inRun((run) => hand((value) => run.call('call', 'mirror', value))),
  'run.callWith': inRun((run) =>
    hand((value) => run.callWith({ kwargs: { value } }, 'call', 'mirror')),
  ),
  'run.job': inRun((run) => hand((value, headers) => run.job('job', 'echo', value, { headers }))),
  'run.child': inRun((run) =>
    hand((value, headers) => run.child('child', 'headers', value, { headers })),
  ),
  'events.send': async (stage) =>
    triggered(stage, await hand((value) => stage.api.events.send('said', value))),
  'events.sendMany': async (stage) =>
    triggered(
      stage,
      (await hand((data) => stage.api.events.sendMany([{ name: 'said', data }])))[0],
    ),
  async 'run.sendEvent'(stage) {
    const run = await runOf(stage, (one) => hand((value) => one.sendEvent('tell', 'said', value)))
    return triggered(
      stage,
      await stage.api.events.send('said', null, { id: `${await run.result()}` }),
    )
  },
  'run.continueAsNew': inRun((run, input) => input ?? hand((value) => run.continueAsNew(value))),
  'run.reportProgress': (stage) => progressOf((work) => runOf(stage, work)),
  async 'run.answer'(stage) {
    const run = await runOf(stage, (one) => one.answer('ask', fleeting))
    return only(await run.request('ask', null))
  },
  /** The second attempt of a step gets the stored results of the steps inside it. */
  async 'run.waitFor'(stage) {
    const run = await runOf(stage, (one) =>
      one.step(
        'outer',
        async ({ attempt }) => {
          const values = [
            await one.waitFor('go'),
            await one.step('step', sample),
            await one.job('job', 'echo', sample()),
          ] as Sample[]
          if (attempt > 1) return values.find(({ to }) => to !== 'ada') ?? values[0]
          values.forEach(spoil)
          throw new Error('once more')
        },
        { retries: 1, retryDelayMs: 0 },
      ),
    )
    await run.signal('go', sample())
    return resultOf(run)
  },
  'step.saveCheckpoint': inRun((run) =>
    run.step(
      'step',
      async ({ attempt, checkpoint, saveCheckpoint }) => {
        if (attempt > 1) return checkpoint
        await hand((value) => saveCheckpoint(value))
        throw new Error('once more')
      },
      { checkpoint: null as Sample | null, retries: 1, retryDelayMs: 0 },
    ),
  ),
  'output.write': async (stage) =>
    chunkOf(
      await runOf(stage, (run) =>
        run.step('step', ({ output }) => hand((one) => output.write(one))),
      ),
    ),
}

const STORES: Readonly<Record<string, Case>> = {
  'cache.put': (stage) => cached(stage, (key) => hand((value) => stage.api.cache.put(key, value))),
  'cache.get': (stage) =>
    cached(stage, (key) => hand((value) => stage.api.cache.put(key, value, { ttlSeconds: 60 }))),
  'cache.putIfAbsent': (stage) =>
    cached(stage, (key) => hand((value) => stage.api.cache.putIfAbsent(key, value))),
  'cache.replace': (stage) =>
    cached(stage, async (key) => {
      await stage.api.cache.put(key, 1)
      await hand((value) => stage.api.cache.replace(key, 1, value))
    }),
  'cache.request': (stage) =>
    cached(stage, (key) => hand((value) => stage.api.cache.request('put', { key, value }))),
  async 'cache.entry'({ name, node: { cache } }) {
    await cache?.put(`values:${name}`, sample())
    return async () => (await cache?.entry(`values:${name}`))?.value
  },
  'cache.fetch':
    async ({ name, node }) =>
    () =>
      node.cache?.fetch(`values:${name}`, fleeting),
  'cache.fetchText':
    async ({ name, node }) =>
    async () =>
      (await node.cache?.fetchText(`values:${name}`, fleeting))?.parse(),
  async 'cache.listOf'({ api, name }) {
    const list = api.cache.listOf(`values:${name}`)
    await hand((value) => list.push(value))
    return () => list.at(0)
  },
  async 'cache.setOf'({ api, name }) {
    const set = api.cache.setOf(`values:${name}`)
    await hand((value) => set.add(value as never))
    return async () => (await set.values())[0]
  },
  async 'cache.mapOf'({ api, name }) {
    const map = api.cache.mapOf(`values:${name}`)
    await hand((value) => map.set('field', value))
    return () => map.get('field')
  },
  async 'cache.sortedSetOf'({ api, name }) {
    const set = api.cache.sortedSetOf(`values:${name}`)
    await hand((value) => set.add(value as never, 1))
    return async () => (await set.top(1))[0]?.value
  },
  async 'cache.queueOf'({ api, name }) {
    const queue = api.cache.queueOf(`values:${name}`)
    await hand((value) => queue.push(value))
    return () => queue.peek()
  },
  async 'coordination.set'(stage) {
    await hand((value) => stage.api.coordination.set(stage.name, value))
    return shared(stage)
  },
  async 'coordination.write'(stage) {
    await hand((value) => stage.api.coordination.write({ set: { [stage.name]: value } }))
    return shared(stage)
  },
  async 'coordination.get'(stage) {
    await stage.api.coordination.set(stage.name, sample())
    return shared(stage)
  },
  async 'coordination.list'({ api: { coordination }, name }) {
    await coordination.set(`${name}/`, sample())
    return async () => (await coordination.list(`${name}/`))[0]?.value
  },
  async 'coordination.watch'({ api: { coordination }, name }) {
    await coordination.set(`${name}/`, sample())
    return async () => (await first(coordination.watch(`${name}/`, { current: true }))).value
  },
  async 'proposals.propose'({ api: { proposals }, name }) {
    const proposal = hand((value) => proposals?.propose(name, value))
    proposals?.vote(proposal?.id ?? '', true)
    await proposal?.ended
    return () => proposals?.list().find(({ key }) => key === name)?.value
  },
  async 'proposals.agreed'(stage) {
    await STORES['proposals.propose']?.(stage)
    return () => stage.api.proposals?.agreed(stage.name)
  },
  'proposals.list': async (stage) => (await STORES['proposals.propose']?.(stage)) as Read,
  async 'proposals.onAgreed'(stage) {
    const values: unknown[] = []
    for (const _ of [0, 1, 2]) stage.api.proposals?.onAgreed(stage.name, (one) => values.push(one))
    await STORES['proposals.propose']?.(stage)
    return () => values.pop()
  },
  async 'ledger.record'({ api }) {
    const block = await hand((value) => api.ledger?.record(value))
    return () =>
      JSON.parse(Buffer.from(block?.transactions.at(-1)?.payload ?? '', 'hex').toString())
  },
}

/** The key of a case is the path of its method, and may go on after a comma. */
export const CASES: Readonly<Record<string, Case>> = {
  ...CALLS,
  ...TOPICS,
  ...QUEUES,
  ...WORKFLOWS,
  ...STORES,
}
