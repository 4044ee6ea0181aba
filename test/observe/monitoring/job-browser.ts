/**
 * Tests of the job browser's API and commands, for every storage. The queues are declared on one
 * node, and all requests go to another.
 */
import { Value } from 'typebox/value'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { type JobRow, managementAnswers } from '../../../src/core/wire/index.ts'
import { type Client, connect, type SettingsInput } from '../../../src/index.ts'
import { CAUSE, chargeCard, errorOfCharge, jobWithSteps } from '../../jobs/queue/job-errors.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg, startMpreg } from '../../support/run-mpreg.ts'

export const OPERATOR = 'may-operate'
export const READER = 'may-read'
export const WAIT = { timeout: 60_000, interval: 100 }
export const SECRET = 'card-4111'
/** An error that must stay text in a terminal and in a browser. */
const MARKUP = '<img src=x onerror=alert(1)> \u001b[2J'

export function startManaged(name: string, more: SettingsInput = {}): Promise<MonitoredNode> {
  const tokens = { monitoringToken: OPERATOR, monitoringReadToken: READER }
  return startMonitored({ name, clusterId: 'shop', mgmtEnabled: true, ...tokens, ...more })
}

/**
 * Fills a queue with `done`, which completes, with `slow-1`, `slow-2` and `odd/#?`, which fail
 * twice, and with `book`, which fails because it depends on `slow-1`.
 */
export async function failJobs(client: Client, queue: string): Promise<void> {
  await client.declareQueue(queue, { maxRetries: 1, retryBackoffSeconds: 0 })
  await using _consumer = client.consume<{ error?: string }>(
    queue,
    async ({ output, payload, reportProgress }) => {
      for (const chunk of ['card ', SECRET, { page: 1 }]) await output.write(chunk)
      await reportProgress({ page: 1 })
      if (payload.error !== undefined) chargeCard(payload.error)
      return SECRET
    },
    { onError() {} },
  )
  const errors = { done: undefined, 'slow-1': 'Timeout 1', 'slow-2': 'Timeout 2', 'odd/#?': MARKUP }
  for (const [messageId, error] of Object.entries(errors)) {
    const options = { messageId, orderKey: `for-${messageId}` }
    await (await client.submit(queue, { error, card: SECRET }, options)).result().catch(String)
  }
  const after = [client.job(queue, 'slow-1')]
  await (await client.submit(queue, {}, { messageId: 'book', after })).result().catch(String)
}

/**
 * Starts the run `order-7` of the workflow `order`. It resolves when the run has retried a step,
 * slept and received a signal, and waits for another signal.
 */
export async function startOrder(client: Client): Promise<void> {
  await using worker = client.workflow('order', async (run) => {
    const charge = ({ attempt }: { attempt: number }) =>
      attempt === 1 ? Promise.reject(new Error('the bank is down')) : SECRET
    await run.step('charge', charge, { retryDelayMs: 200 })
    await run.sleep('cool off', 300)
    await run.waitFor('approved')
    await run.waitFor('shipped', { timeoutMs: 86_400_000 })
  })
  await worker.ready
  const run = await client.workflows.start('order', {}, { id: 'order-7' })
  await run.signal('approved', SECRET)
  const details = () => client.jobs.details('workflow.order', 'order-7')
  await vi.waitFor(
    async () => expect(await details()).toMatchObject({ state: 'suspended', step_count: 4 }),
    WAIT,
  )
}

/** Stores the run `run-1` in the queue `runs`, whose step `charge` has failed once. */
export async function failStep(client: Client): Promise<void> {
  await client.declareQueue('runs')
  await jobWithSteps(client, 'runs', 'run-1', [
    { name: 'charge', state: 'waiting', error: errorOfCharge(MARKUP) },
    { name: 'charge', state: 'completed' },
    { name: 'ship', state: 'completed' },
  ])
}

let ada: MonitoredNode
let bob: MonitoredNode
let client: Client

const headersOf = (token: string) => ({ Authorization: `Bearer ${token}` })
const get = (path: string, token = OPERATOR) =>
  bob.json(`/mgmt/v1${path}`, { headers: headersOf(token) })
const run = (words: readonly string[], token = OPERATOR) =>
  mpreg(['job', ...words], { MPREG_MONITORING_URL: bob.url, MPREG_MONITORING_TOKEN: token })
const idsIn = ({ jobs }: { jobs: JobRow[] }) => jobs.map(({ job_id }) => job_id)
const listed = async (query: string) => idsIn((await get(`/queues/shop/pages/jobs?${query}`)).body)
const stateOf = async (queue: string, id: string) => (await client.jobs.details(queue, id))?.state

export function jobBrowserTests(storageOf: (name: string) => SettingsInput): void {
  beforeAll(async () => {
    ada = await startManaged('ada', { ...storageOf('ada'), enableDefaultQueue: true })
    bob = await startManaged('bob', { ...storageOf('bob'), peers: [ada.node.url] })
    client = await connect({ url: ada.node.url, program: { program: 'ocr', pid: 7, host: 'h1' } })
    for (const queue of ['pages', 'eu/pages']) {
      await failJobs(client, queue)
      const path = `/queues/shop/${encodeURIComponent(queue)}/jobs`
      await vi.waitFor(async () => expect((await get(path)).status).toBe(200), WAIT)
    }
  }, 120_000)
  afterAll(async () => {
    await client?.close()
    await Promise.all([bob?.stop(), ada?.stop()])
  })
  listingTests()
  summaryTests()
  detailTests()
  actionTests()
}

function summaryTests(): void {
  it('prints the output of a job, only for an operator', async () => {
    const { body } = await get('/queues/shop/pages/jobs/done/output')
    expect([
      ...Value.Errors(managementAnswers['/queues/{cluster}/{name}/jobs/{id}/output'], body),
    ]).toEqual([])
    const [text, json, failed, refused, unknown] = await Promise.all([
      run(['tail', 'pages', 'done']),
      run(['tail', 'pages', 'done', '--json', '--after', `${body.chunks[1].offset}`]),
      run(['tail', 'pages', 'slow-1']),
      run(['tail', 'pages', 'done'], READER),
      run(['tail', 'pages', 'other']),
    ])
    expect(text).toMatchObject({ code: 0, stdout: `card ${SECRET}\n{"page":1}\n` })
    expect(
      json.stdout
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
    ).toMatchObject([{ value: { page: 1 } }, { type: 'end' }])
    for (const [one, why] of [
      [failed, 'Timeout 1'],
      [refused, 'only to operators'],
      [unknown, 'has no job'],
    ] as const)
      expect(one).toMatchObject({ code: 1, stdout: '', stderr: expect.stringContaining(why) })
  })

  it('counts jobs by state and by error', async () => {
    const { body } = await get('/queues/shop/pages/job-counts', READER)
    expect([
      ...Value.Errors(managementAnswers['/queues/{cluster}/{name}/job-counts'], body),
    ]).toEqual([])
    expect(body.states).toEqual([
      { state: 'failed', count: 4 },
      { state: 'completed', count: 1 },
    ])
    expect(body.errors).toMatchObject([
      { pattern: 'like:Timeout ?', count: 2 },
      { count: 1 },
      { count: 1 },
    ])
  })

  it('shows the beginning of the input of a completed run, to operators only', async () => {
    await using worker = client.workflow('note', (run) => run.step('count', () => 1))
    await worker.ready
    await (await client.workflows.start('note', SECRET.repeat(200), { id: 'n' })).result()
    const path = '/queues/shop/workflow.note/jobs/n'
    await expect
      .poll(async () => (await get(path)).body.job?.payload, WAIT)
      .toEqual({ json: `"${SECRET.repeat(111)}`, is_cut: true })
    expect(JSON.stringify((await get(path, READER)).body)).not.toContain(SECRET)
  })

  it.each([
    ['list', []],
    ['show', ['r']],
  ])('prints workflow %s as a table on a terminal, and as JSON in a pipe', async (verb, more) => {
    await using worker = client.workflow(verb, (run) => run.step('count', () => 1))
    await worker.ready
    await (await client.workflows.start(verb, {}, { id: 'r' })).result()
    const words = ['workflow', verb, verb, ...more, '--url', ada.node.url]
    const queue = `workflow.${verb}`
    const data = await (verb === 'list' ? client.jobs.list(queue) : client.jobs.details(queue, 'r'))
    const input = verb === 'show' && { input: {} }
    expect(JSON.parse((await mpreg(words)).stdout)).toEqual({ ...data, ...input })
    const terminal = { NODE_OPTIONS: '--import=data:text/javascript,process.stdout.isTTY=true' }
    expect((await startMpreg(words, terminal).finished).stdout).toMatch(/│.* completed .*│/)
  })

  it('lists an idle subscriber, and does not date a verdict from the first request', async () => {
    await client.declareQueue('pushed')
    ada.node.queues
      ?.get('pushed')
      ?.subscribe({ subscriberId: 'own', topicPattern: '#', deliver() {} })
    const { body } = await ada.json('/mgmt/v1/queues/shop/pushed')
    expect(body.queue).toMatchObject({ since: null, consumer_list: [{ status: 'here' }] })
  })
}

function listingTests(): void {
  it('finds jobs by state, id, key, error and time', async () => {
    const { body } = await get('/queues/shop/pages/jobs', READER)
    expect([...Value.Errors(managementAnswers['/queues/{cluster}/{name}/jobs'], body)]).toEqual([])
    expect(idsIn(body)).toEqual(['book', 'odd/#?', 'slow-2', 'slow-1', 'done'])
    expect(await listed('state=completed')).toEqual(['done'])
    expect(await listed('id=slow-1')).toEqual(['slow-1'])
    expect(await listed('key=for-slow-2')).toEqual(['slow-2'])
    expect(await listed('error=TIMEOUT+2')).toEqual(['slow-2'])
    const [from, to] = [body.jobs[3].submitted_at, body.jobs[2].submitted_at]
    expect(await listed(`from=${from}&to=${to}`)).toEqual(['slow-2', 'slow-1'])
    expect(await listed('last=3600')).toHaveLength(5)
  })

  it('continues a list with its cursor, also on the command line', async () => {
    const first = await run(['list', 'shop/pages', '--state', 'failed', '--limit', '3'])
    expect(first.stdout).toMatch(/slow-2 +│ failed .*│ 2 +│ for-slow-2 +│ .*Timeout 2/)
    expect(first.stdout).not.toContain('\u001b')
    const cursor = /--cursor (\S+)/.exec(first.stderr)?.[1] ?? ''
    const rest = await run(['list', 'pages', '--state', 'failed', '--cursor', cursor, '--json'])
    expect(JSON.parse(rest.stdout)).toMatchObject({
      jobs: [{ job_id: 'slow-1' }],
      page: { next_cursor: null },
    })
    expect((await run(['list', 'pages', '--until', '1h'])).stdout).toBe('No job matches.\n')
  })

  it.each([
    ['pages/jobs?state=broken', 400, /one of blocked, waiting/],
    ['pages/jobs?cursor=abc', 400, /next_cursor/],
    ['pages/jobs?limit=501', 400, /from 1 to 500/],
    ['pages/jobs?from=9&to=8', 400, /after its end/],
    ['pages/jobs?key=a%00', 400, /U\+0000/],
    ['pages/jobs/a%00', 400, /visible ASCII/],
    ['pages/jobs/absent', 404, /has no job absent/],
    ['pagse/jobs', 404, /Did you mean pages/],
  ])('says what is wrong with %s', async (path, status, message) => {
    expect(await get(`/queues/shop/${path}`)).toMatchObject({
      status,
      body: { error: { message: expect.stringMatching(message) } },
    })
  })
}

function detailTests(): void {
  it('shows the attempts, parents and children of a job', async () => {
    const { body } = await get('/queues/shop/pages/jobs/slow-1')
    const schema = managementAnswers['/queues/{cluster}/{name}/jobs/{id}']
    expect([...Value.Errors(schema, body)]).toEqual([])
    const attempt = { worker: 'ocr 7 on h1', error: expect.stringContaining('Timeout 1') }
    expect(body.job).toMatchObject({
      attempt_log: [1, 2].map((number) => ({ ...attempt, attempt: number })),
      parents: [{ queue_name: 'pages', job_id: 'book' }],
      can_retry: true,
      can_cancel: false,
      commands: expect.arrayContaining(['mpreg job show shop/pages slow-1']),
    })
    expect((await get('/queues/shop/pages/jobs/done')).body.job.commands).toEqual([
      'mpreg job show shop/pages done',
      'mpreg job tail shop/pages done',
    ])
    expect((await run(['show', 'pages', 'book'])).stdout).toMatch(/^Children +pages slow-1$/m)
    const { stdout } = await run(['show', 'pages', 'odd/#?'])
    expect(stdout).toMatch(/│ 2 +│ ocr 7 on h1 +│.*<img src=x/)
    expect(stdout).not.toContain('\u001b')
  })

  it('shows the run of a workflow as a timeline, with results for operators only', async () => {
    await startOrder(client)
    const show = ['show', 'workflow.order', 'order-7']
    await expect.poll(async () => (await run(show)).stdout, WAIT).toContain(`result: "${SECRET}"`)
    const { stdout } = await run(show, READER)
    expect(stdout).toMatch(/charge +│ step +│ completed .*#.*attempt failed .*the bank is down/)
    expect(stdout).toMatch(/approved +│ signal +│ received/)
    expect(stdout).toMatch(/cool off +│ sleep +│ completed .*shipped +│ wait +│ waiting .*until/s)
    expect(stdout + (await run([...show, '--json'], READER)).stdout).not.toContain(SECRET)
  })

  it('shows the stack traces of a job and of a step to operators only', async () => {
    await failStep(client)
    for (const [title, ...job] of [
      ['Error of the latest failed attempt', 'pages', 'odd/#?'],
      ['Error of step charge', 'runs', 'run-1'],
    ]) {
      const show = ['show', ...job]
      const trace = `${title}\nTypeError: <img.*\n    at chargeCard[^]*\nCaused by: RangeError: ${CAUSE}`
      await expect.poll(async () => (await run(show)).stdout, WAIT).toMatch(new RegExp(trace))
      expect((await run(show)).stdout).not.toContain('\u001b')
      const { stdout } = await run([...show, '--json'], READER)
      expect(stdout).toContain('<img')
      expect(stdout).not.toMatch(new RegExp(`${CAUSE}|chargeCard`))
      expect(stdout).toContain('"cause": "RangeError [ECONNREFUSED] (message withheld)"')
    }
  })

  it.each(['slow-1', 'done'])('shows the data of %s to operators only', async (id) => {
    for (const format of [[], ['--json']]) {
      expect((await run(['show', 'pages', id, ...format])).stdout).toContain(SECRET)
      const { stdout } = await run(['show', 'pages', id, ...format], READER)
      expect(stdout).not.toContain(SECRET)
      expect(stdout).toContain('shown only to operators')
    }
    expect(JSON.stringify((await get('/queues/shop/pages/jobs')).body)).not.toContain(SECRET)
  })
}

function actionTests(): void {
  const queue = 'eu/pages'

  it('lets no reader retry or cancel', async () => {
    for (const verb of ['retry', 'cancel']) {
      const { code, stderr } = await run([verb, queue, 'slow-1'], READER)
      expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining('may not') })
    }
  })

  it('says why a job cannot be retried or cancelled', async () => {
    const why = async (...words: string[]) => (await run(words)).stderr
    expect(await why('retry', queue, 'done')).toMatch(/state completed, so it cannot be retried/)
    expect(await why('cancel', queue, 'done')).toMatch(/so it cannot be cancelled/)
    expect(await why('retry', queue, 'absent')).toMatch(/has no job absent/)
    expect(await why('retry', queue, '--error', 'other')).toMatch(/no failed jobs that match/)
  })

  it('retries the failed jobs that match, after a preview, and records who did it', async () => {
    const retry = ['retry', queue, '--error', 'timeout 2']
    expect((await run(retry)).stderr).toMatch(/job slow-2 of eu\/pages runs again.*--yes/i)
    expect(await stateOf(queue, 'slow-2')).toBe('failed')
    const { stdout } = await run([...retry, '--yes', '--json', '--reason', 'mended'])
    expect(JSON.parse(stdout)).toMatchObject({ status: 'applied', details: { jobs: 1, left: 0 } })
    await expect.poll(() => stateOf(queue, 'slow-2'), WAIT).toBe('waiting')
    expect(await stateOf(queue, 'slow-1')).toBe('failed')
    const record = { action: 'queue.job-retry', reason: 'mended', outcome: 'done' }
    const records = async () => (await get('/audit')).body.records
    await expect.poll(records, WAIT).toContainEqual(expect.objectContaining(record))
  })

  it('lets the parent of a retried job wait again, and offers to undo a cancellation', async () => {
    await run(['retry', queue, 'slow-1'])
    const { job } = (await get('/queues/shop/eu%2Fpages/jobs/book')).body
    expect(job).toMatchObject({ state: 'blocked', children: [{ is_awaited: true }] })
    const { stderr } = await run(['cancel', queue, 'book', '--reason', 'wrong order'])
    expect(stderr).toContain('mpreg act queue job-retry shop/eu/pages --input job_ids=book')
    await expect(client.job(queue, 'book').result()).rejects.toThrow('wrong order')
  })
}
