/**
 * Tests streaming calls and calls that wait for a condition, as applications use them: on the node
 * that the client is connected to, and across a chain of nodes.
 */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import {
  type Call,
  type Client,
  connect,
  createNode,
  type Node,
  WaitForTimeoutError,
} from '../../../src/index.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { addQueue } from '../../support/add-queue.ts'

const QUIET = {
  port: 0,
  monitoringEnabled: false,
  logLevel: 'CRITICAL',
  gossipInterval: 0.2,
} as const
const PART = { exact: 0.5 }
const nodes: Node[] = []
const clients: Client[] = []
/** The progress of the endless function, and the number of times that it was stopped. */
const endless = { last: 0, ended: 0 }

async function start(settings: object): Promise<Node> {
  const node = await createNode({ ...QUIET, ...settings })
  nodes.push(node)
  return node
}

beforeAll(async () => {
  const far = await start({
    name: 'far',
    monitoringEnabled: true,
    monitoringPort: 0,
    enableDefaultQueue: true,
    enableDefaultCache: true,
    cacheCapacityMb: 8,
  })
  far.register('rows', async function* (count: number) {
    for (let no = 0; no < count; no++) yield { no }
    return `${count} rows`
  })
  far.register('list', function* (count: number) {
    for (let no = 0; no < count; no++) yield no
  })
  far.register('endless', async function* () {
    try {
      for (endless.last = 0; ; endless.last++) yield endless.last
    } finally {
      endless.ended++
    }
  })
  far.register('broken', async function* () {
    yield 1
    throw new RangeError('out of rows')
  })
  far.register(
    'sort',
    async (call: Call) => {
      call.progress(40, 'sorting')
      await call.report(PART)
      return 'sorted'
    },
    { withCall: true },
  )
  far.register('add', (a: number, b: number) => a + b)
  await far.start()
  await addQueue(far, 'jobs', { max_retries: 3 })
  const near = await start({ name: 'near', peers: [far.url] })
  await near.start()
  for (const { url } of [far, near]) clients.push(await connect(url))
  await vi.waitFor(async () => expect(await clients[1]?.call('add', 1, 1)).toBe(2), {
    timeout: 20_000,
    interval: 20,
  })
})

afterAll(async () => {
  await Promise.all(clients.map((client) => client.close()))
  await Promise.all(nodes.map((node) => node.stop()))
})

async function partsOf(stream: AsyncIterable<unknown>): Promise<unknown[]> {
  const parts: unknown[] = []
  for await (const part of stream) parts.push(part)
  return parts
}

describe.each([
  ['the node of the client', 0],
  ['another node', 1],
])('a function on %s', (_where, at) => {
  const client = (): Client => clients[at] as Client

  it('streams the values that it yields in order, and then its return value', async () => {
    const stream = client().stream('rows', 1_000)
    const read = await partsOf(stream)
    expect(read).toEqual(Array.from({ length: 1_000 }, (_, no) => ({ no })))
    expect(await stream.result).toBe('1000 rows')
  })

  it('returns its result to a plain call, or the list of the values that it yields', async () => {
    expect(await client().call('rows', 3)).toBe('3 rows')
    expect(await client().call('list', 3)).toEqual([0, 1, 2])
  })

  it('pauses for a slow reading loop, and stops when the loop ends', async () => {
    const { ended } = endless
    const stream = client().streamWith({ partsMax: 10 }, 'endless')
    expect(await stream.next()).toEqual({ done: false, value: 0 })
    await client().call('add', 1, 1)
    // The limit is the flow control window of the client plus the window between the nodes.
    expect(endless.last).toBeLessThanOrEqual(10 + at * 101)
    await stream.return?.()
    await vi.waitFor(() => expect(endless.ended).toBe(ended + 1))
    await expect(stream.result).rejects.toThrow(
      "the loop over the parts of 'endless' ended before the function did",
    )
  })

  it('stops when its client disconnects', async () => {
    const { ended } = endless
    const leaving = await connect(nodes[at]?.url as string)
    await leaving.stream('endless').next()
    await leaving.close()
    await vi.waitFor(() => expect(endless.ended).toBe(ended + 1))
  })

  it('delivers what it has yielded before its error fails the loop', async () => {
    const read: unknown[] = []
    await expect(async () => {
      for await (const part of client().stream('broken')) read.push(part)
    }).rejects.toThrow('RangeError: out of rows')
    expect(read).toEqual([1])
  })

  it('can report parts instead of yielding them, and can report its progress', async () => {
    const progress: unknown[] = []
    const stream = client().streamWith({ onProgress: (news) => progress.push(news) }, 'sort')
    expect(await partsOf(stream)).toEqual([PART])
    expect([await stream.result, progress]).toEqual(['sorted', [{ percent: 40, step: 'sorting' }]])
  })

  it('waits for a message on a topic, and receives the fields that the caller refers to', async () => {
    const waiting = client().callWith(
      { waitFor: { paid: { topic: 'payments.*', where: { order: 17 } } } },
      'add',
      'paid.amount',
      1,
    )
    await client().publish('payments.eu', { order: 16, amount: 5 })
    await client().publish('payments.eu', { order: 17, amount: 20 })
    expect(await waiting).toBe(21)
  })

  it('waits for a queue message, which returns to the queue if the call fails', async () => {
    await client().send('jobs', { no: 41 })
    const waitFor = { job: { queue: 'jobs' } }
    await expect(client().callWith({ waitFor }, 'broken')).rejects.toThrow('out of rows')
    expect(await client().callWith({ waitFor }, 'add', 'job.no', 1)).toBe(42)
    expect(await client().call('queue_info', 'jobs')).toMatchObject({
      statistics: { current_queue_size: 0, current_in_flight_count: 0 },
    })
  })

  it('waits for a value in the cache', async () => {
    const cached = clients[0]?.cache
    const key = `prices:${at}`
    await cached?.put(key, { eur: 2 })
    const fresh = client().callWith(
      { waitFor: { price: { cache: key, changed: true } } },
      'add',
      'price.eur',
      0,
    )
    const high = client().callWith(
      { waitFor: { price: { cache: key, where: { eur: 3 } } } },
      'add',
      'price.eur',
      0,
    )
    expect(
      await client().callWith({ waitFor: { price: { cache: key } } }, 'add', 'price.eur', 0),
    ).toBe(2)
    await client().call('cache_wait', key)
    await cached?.put(key, { eur: 3 })
    expect(await Promise.all([fresh, high])).toEqual([3, 3])
  })

  it('waits for the result of another call, whether or not that call has already finished', async () => {
    const id = `sum-${at}`
    const before = client().callWith({ waitFor: { sum: { request: id } } }, 'add', 'sum', 1)
    expect(await client().callWith({ id }, 'add', 20, 1)).toBe(21)
    expect([
      await before,
      await client().callWith({ waitFor: { sum: { request: id } } }, 'add', 'sum', 2),
    ]).toEqual([22, 23])
  })

  it('rpc defect 14: does not run if its wait times out, and the error says what arrived instead', async () => {
    const waitFor = { paid: { topic: `payments.${at}`, where: { order: 17 } } }
    const late = client().callWith({ waitFor, timeoutMs: 200 }, 'add', 'paid.amount', 1)
    await client().publish(`payments.${at}`, { order: 18 })
    const error = await late.catch((thrown: unknown) => thrown)
    expect(error).toBeInstanceOf(WaitForTimeoutError)
    expect((error as WaitForTimeoutError).waits).toMatchObject([
      {
        name: 'paid',
        waitedFor: `a message on payments.${at} with order 17`,
        saw: 'one with order 18',
      },
    ])
  })
})

it('a waiting call continues when its node restarts, and misses nothing', async () => {
  const [port] = await freePorts(1)
  const run = async () => {
    const node = await start({ name: 'restarted', port })
    node.register('add', (a: number, b: number) => a + b)
    await node.start()
    return node
  }
  const before = await run()
  const client = await connect(before.url)
  clients.push(client)
  const total = client.callWith({ waitFor: { paid: { topic: 'paid' } } }, 'add', 'paid', 1)
  await client.call('echo', 'the node has the call')
  await before.stop()
  // The message is published before the client has reconnected.
  ;(await run()).publish('paid', 20)
  expect(await total).toBe(21)
})

describe('commands of a request', () => {
  const client = (): Client => clients[0] as Client

  it('wait only for the conditions that the caller sets for them, and for the results that they refer to', async () => {
    const started: string[] = []
    nodes[0]?.register('note', (name: string, value: unknown) => {
      started.push(name)
      return value
    })
    const answer = client().request([
      {
        name: 'late',
        fun: 'note',
        args: ['late', 'news.no'],
        waitFor: { news: { topic: 'news.eu' } },
      },
      { name: 'first', fun: 'note', args: ['1', 1] },
      { name: 'second', fun: 'note', args: ['2', 'first'] },
    ])
    await vi.waitFor(() => expect(started).toEqual(['1', '2']))
    await client().publish('news.eu', { no: 7 })
    // As with any request, the reply contains the results of the last level of the graph.
    expect(await answer).toEqual({ second: 1 })
    expect(started).toEqual(['1', '2', 'late'])
  })

  it('receive their arguments unchanged in ordinary calls', async () => {
    const words = ['queue_result', 'topic.message', 'cache_x.data', 'paid.amount']
    expect(await client().call('echos', ...words)).toEqual(words)
  })

  it('can be explained while they wait, and publish their progress on topics if they have an id', async () => {
    const events: string[] = []
    const subscription = await client().subscribe(
      'mpreg.rpc.request.slow.#',
      ({ payload, topic }) => {
        events.push(
          `${topic.slice('mpreg.rpc.request.slow.'.length)} ${(payload as { stage?: string }).stage ?? ''}`,
        )
      },
    )
    const waiting = client().callWith(
      { id: 'slow', waitFor: { go: { topic: 'go' } } },
      'add',
      'go',
      1,
    )
    await client().publish('stop', 1)
    expect(nodes[0]?.explain.of('request', 'slow')).toMatchObject({
      verdict: 'waiting',
      reason: 'waits for a message on go',
    })
    expect(nodes[0]?.explain.of('request', 'slov')).toMatchObject({
      verdict: 'unknown',
      reason: expect.stringContaining('did you mean slow?'),
    })
    await client().publish('go', 1)
    expect(await waiting).toBe(2)
    await subscription.unsubscribe()
    expect(events).toEqual([
      'progress received',
      'dependency.go.resolved ',
      'command.@call.progress command_started',
      'command.@call.result ',
      'command.@call.progress command_completed',
      'progress request_completed',
    ])
  })

  it.each([
    [{ paid: {} }, 'waits.0 must have one of topic, queue, cache, request'],
    [{ paid: { topic: 'a', queue: 'b' } }, 'waits.0 must have one of topic, queue, cache, request'],
    [{ paid: { queue: 'jobs', where: { a: 1 } } }, 'waits.0.where is for topics and the cache'],
    [{ paid: { queue: 'nowhere' } }, 'nowhere'],
  ])('cannot wait for %j', async (waitFor, problem) => {
    await expect(client().callWith({ waitFor: waitFor as never }, 'add', 1, 1)).rejects.toThrow(
      problem,
    )
  })
})

it('are counted', async () => {
  const client = await connect((nodes[0] as Node).url)
  clients.push(client)
  expect(await partsOf(client.stream('list', 2))).toEqual([0, 1])
  const unmet = client.callWith(
    { waitFor: { never: { topic: 'never' } }, timeoutMs: 50 },
    'add',
    1,
    'never',
  )
  await expect(unmet).rejects.toBeInstanceOf(WaitForTimeoutError)
  const numbers = await (await fetch(`${nodes[0]?.monitoringUrl}/metrics/prometheus`)).text()
  expect(numbers).toMatch(/^mpreg_commands_parts_total [1-9]/m)
  expect(numbers).toMatch(/^mpreg_commands_waits_unmet_total [1-9]/m)
  expect(numbers).toMatch(/^mpreg_commands_followed 0$/m)
})

it('an application that embeds a node streams from its functions in the same way', async () => {
  const stream = nodes[1]?.streamWith<number>(
    { waitFor: { rows: { topic: 'rows' } } },
    'list',
    'rows.count',
  )
  nodes[1]?.publish('rows', { count: 3 })
  expect(await partsOf(stream as AsyncIterable<number>)).toEqual([0, 1, 2])
})

it('a part that is too large for the route to its client ends the call', async () => {
  const [far] = nodes as [Node]
  far.register('large', async function* () {
    for (;;) yield 'x'.repeat(50_000)
  })
  const narrow = await start({ name: 'narrow', peers: [far.url], clientMessageBytesMax: 100_000 })
  await narrow.start()
  const client = await connect(narrow.url)
  clients.push(client)
  await vi.waitFor(async () => expect(await client.call('add', 1, 1)).toBe(2), {
    timeout: 20_000,
    interval: 20,
  })
  await expect(partsOf(client.stream('large'))).rejects.toThrow('yield smaller ones')
})

it('a progress callback that throws does not affect the call', async () => {
  const toConsole = vi.spyOn(console, 'error').mockImplementation(() => {})
  const onProgress = () => {
    throw new Error('no window to show it in')
  }
  const streams = [
    clients[0]?.streamWith({ onProgress }, 'sort'),
    nodes[0]?.streamWith({ onProgress }, 'sort'),
  ]
  expect(await Promise.all(streams.map((stream) => stream?.result))).toEqual(['sorted', 'sorted'])
  expect(toConsole.mock.calls.join()).toContain('onProgress failed')
  toConsole.mockRestore()
})
