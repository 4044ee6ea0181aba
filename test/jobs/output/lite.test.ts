/** The client of `connectWithJobs` follows jobs and runs as the full client does. */
import {
  afterAll,
  beforeAll,
  beforeEach,
  describe,
  expect,
  expectTypeOf,
  it,
  onTestFinished,
  vi,
} from 'vitest'
import { z } from 'zod'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { NODE_STOPPING } from '../../../src/core/wire/browser.ts'
import { connect, defineContract, type Job, JobFailedError, type Node } from '../../../src/index.ts'
import { connectWithJobs, type LiteOptions } from '../../../src/lite.ts'
import { startSite, tokenOf } from '../../cluster/users/users-world.ts'
import { startPair, stopAll } from '../queue/job-nodes.ts'
import { fail, sender } from '../workflows/flows.ts'
import { all, next, rest } from './events.ts'
import { outputPromises } from './promises.ts'

async function open(options: LiteOptions) {
  const client = await connectWithJobs({ env: createRealEnv({ log: silentLog }), ...options })
  onTestFinished(() => client.close())
  return client
}

describe('output through the handles of the lite client', () => {
  let nodes: [Node, Node]
  beforeAll(async () => {
    nodes = await startPair(() => ({}))
  })
  afterAll(() => stopAll(nodes))
  outputPromises(() => nodes)
  beforeEach(async () => {
    const lite = await open({ url: nodes[0].url })
    const submit = sender.submit.bind(sender)
    sender.job = lite.job.bind(lite) as typeof sender.job
    // The handles of runs are built on those that `submit` returns.
    sender.submit = async (queue, ...more) => sender.job(queue, (await submit(queue, ...more)).id)
  })
})

/** Starts a run of the user `ada` that writes a chunk, and another one after the signal `go`. */
async function startRun() {
  const site = await startSite()
  site.node.workflow('report', async (run) => {
    await run.step('first', ({ output }) => output.write('a'))
    run.reportProgress('half')
    await run.waitFor('go')
    await run.step('second', ({ output }) => output.write('b'))
    return 'done'
  })
  const run = await site.node.workflows.start('report', null, { id: 'one', user: 'ada' })
  const logIn = (id: string, more: Partial<LiteOptions> = {}) =>
    open({ url: site.url, authToken: tokenOf({ id, jobs: ['workflow.report'] }), ...more })
  return { ...site, logIn, run }
}

function refuseAsStopping(this: WebSocket, frame: unknown): void {
  const { u } = JSON.parse(Buffer.from(frame as Uint8Array).toString())
  const error = { code: 503, message: 'Overloaded', details: NODE_STOPPING }
  const data = JSON.stringify({ r: null, error, u })
  queueMicrotask(() => this.dispatchEvent(new MessageEvent('message', { data })))
}

describe('the lite client', () => {
  it('follows a run through a lost connection, and shows each chunk once', async () => {
    const { logIn, node, run } = await startRun()
    const states: string[] = []
    const client = await logIn('ada', { onState: (state) => states.push(state) })
    const followed = client.workflows.get('report', 'one', { user: 'ada' })
    const [output, result] = [followed.output(), followed.result()]
    expect(await next(output)).toBe('a')
    expect((await followed.progress().next()).value).toBe('half')
    const remaining = rest(output)
    await followed.status()
    node.users.disconnect('ada')
    await vi.waitUntil(() => states.includes('disconnected'), { timeout: 20_000 })
    await run.signal('go', null)
    expect([await remaining, await result]).toEqual([['b', '(completed)'], 'done'])
    expect(await followed.status()).toMatchObject({ state: 'completed', result: 'done' })
  })

  it("refuses the run of another user with the full client's errors", async () => {
    const { logIn, run, url } = await startRun()
    const errorsOf = (job: Job) =>
      Promise.all([job.status(), job.result(), all(job)].map((read) => read.catch(String)))
    const authToken = tokenOf({ id: 'bob', jobs: ['workflow.report'] })
    await using full = await connect({ url, authToken })
    const errors = await errorsOf((await logIn('bob')).workflows.get('report', run.id))
    expect(errors).toEqual(await errorsOf(full.workflows.get('report', run.id)))
    const notFound = expect.stringMatching(/^JobNotFoundError.*this user has no job/)
    expect(errors).toMatchObject([{ state: 'unknown' }, notFound, notFound])
  })

  it('gives a poll its own timeout, and ends its readers when it is closed', async () => {
    const { logIn, run } = await startRun()
    const env = createRealEnv({ log: silentLog })
    const after = vi.spyOn(env.timers, 'after')
    const client = await logIn('ada', { env, timeoutMs: 77_777 })
    const followed = client.workflows.get('report', run.id)
    const output = followed.output()
    await output.next()
    expect(after.mock.calls.map(([ms]) => ms)).not.toContain(77_777)
    const readers = Promise.allSettled([output.next(), followed.result()])
    await client.close()
    expect(await readers).toMatchObject(Array(2).fill({ reason: { code: 'client_closed' } }))
  })

  it('repeats a call that a stopping node has refused, even if the connection stays', async () => {
    const { logIn, run } = await startRun()
    const client = await logIn('ada')
    using send = vi.spyOn(WebSocket.prototype, 'send')
    send.mockImplementationOnce(refuseAsStopping)
    expect(await client.workflows.get('report', run.id).status()).toHaveProperty('state')
    expect(send).toHaveBeenCalledTimes(2)
  })

  it('reports the refusal of a stopping node if no other node takes the call in time', async () => {
    const client = await open({ url: (await startSite()).node.url, timeoutMs: 200 })
    using _send = vi.spyOn(WebSocket.prototype, 'send').mockImplementation(refuseAsStopping)
    await expect(client.call('echo', 1)).rejects.toThrow(NODE_STOPPING)
  })

  it('refuses the same arguments of calls and subscriptions as the full client', async () => {
    const { url } = (await startSite()).node
    const [lite, full] = [await open({ url }), await connect(url)]
    onTestFinished(() => full.close())
    const mistakes = [
      ['call', undefined],
      ['subscribe', 'a'],
      ['subscribe', [], () => {}],
      ['subscribe', 'a', () => {}, { backlogSeconds: 'x' }],
    ] as const
    for (const [method, ...args] of mistakes) {
      const errorOf = (client: typeof lite | typeof full) =>
        Reflect.apply(client[method], client, args).catch(String)
      expect(await errorOf(lite)).toMatch(/^InvalidOptionError/)
      expect(await errorOf(lite)).toBe(await errorOf(full))
    }
  })

  it('rejects with the error of a failed job, and checks its arguments', async () => {
    const { node } = await startSite()
    await node.declareQueue('broken', { maxRetries: 0 })
    node.consume('broken', () => fail('no paper'), { onError() {} })
    const { id } = await node.submit('broken', null)
    const client = await open({ url: node.url })
    const error = await client
      .job('broken', id)
      .result()
      .catch((thrown: unknown) => thrown)
    expect(error).toBeInstanceOf(JobFailedError)
    expect(error).toMatchObject({ cause: { name: 'RangeError', message: 'no paper' } })
    expect(() => client.job('broken', '')).toThrow('an id of 1 to 128')
    expect(() => client.workflows.get('', id)).toThrow('the name of a workflow')
    await expect(open({} as never)).rejects.toThrow('the URL of a node')
    await expect(open({ url: node.url, failFast: true } as never)).rejects.toThrow('mpreg/client')
  })

  it('takes its types from a contract, which restores rich values', async () => {
    const date = z.date()
    const contract = defineContract({
      richValues: true,
      functions: { later: { params: [date], returns: date } },
      topics: { tick: date },
      workflows: { dated: { input: date, output: date, progress: date, result: date } },
    })
    const { node } = await startSite()
    node.register('later', (tagged: unknown) => tagged)
    await using full = await connect({ url: node.url, contract })
    full.workflow('dated', async (run, at) => {
      await run.step('write', ({ output }) => output.write(at))
      run.reportProgress(at)
      return at
    })
    const at = new Date(7)
    const { id } = await full.workflows.start('dated', at)
    const client = await connectWithJobs({ url: node.url, contract })
    onTestFinished(() => client.close())
    const run = client.workflows.get('dated', id)
    expectTypeOf(run).toEqualTypeOf<Job<Date, Date, Date>>()
    // @ts-expect-error The contract has no such workflow.
    client.workflows.get('other', id)
    expect([await run.result(), (await run.status()).progress]).toEqual([at, at])
    expect(await rest(run.output())).toEqual([at, '(completed)'])
    expect(await client.call('later', at)).toEqual(at)
    const tick = Promise.withResolvers<Date>()
    await client.subscribe('tick', ({ payload }) => tick.resolve(payload))
    await full.publish('tick', at)
    expect(await tick.promise).toEqual(at)
  })
})
