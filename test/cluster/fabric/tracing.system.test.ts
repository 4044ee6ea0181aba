import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'
import { createSocketFabric, line, type SocketFabric, waitUntil } from '../../../src/testing.ts'
import { endLeftovers, mpreg, startMpreg } from '../../support/run-mpreg.ts'
import { type OtlpSink, type SinkSpan, startOtlpSink } from './otlp-sink.ts'

const NAMES = ['a', 'b', 'c', 'd'] as const
const SERVER = 2
const CLIENT = 3
const INTERNAL = 1
const PRODUCER = 4
const CONSUMER = 5

let open: AsyncDisposable[] = []

afterEach(async () => {
  endLeftovers()
  for (const one of open.toReversed()) await one[Symbol.asyncDispose]()
  open = []
})

/**
 * Starts a collector and a chain of nodes. A call from one end to the other passes through every
 * node.
 */
async function sinkAndChain(
  settings: SettingsInput = {},
): Promise<{ sink: OtlpSink; chain: SocketFabric }> {
  const sink = await startOtlpSink()
  open.push(sink)
  const chain = await createSocketFabric({
    nodes: line(NAMES.length),
    settings: (index) => ({ name: NAMES[index] as string, otlpEndpoint: sink.url, ...settings }),
    prepare(node, index) {
      const name = NAMES[index]
      node.register(`${name}.double`, (value: number) => value * 2)
      node.register(`${name}.add`, (one: number, other: number) => one + other)
      node.register(`${name}.fail`, () => {
        throw new Error('no luck today')
      })
    },
  })
  open.push(chain)
  return { sink, chain }
}

/** Waits until the node knows the function. */
async function knows(node: Node, fun: string): Promise<void> {
  await waitUntil(`${fun} is known`, () => node.explain.function(fun).candidates.length > 0)
}

function only<T>(list: readonly T[], what: string): T {
  if (list.length !== 1) throw new Error(`${list.length} spans ${what}`)
  return list[0] as T
}

const traceOf = (spans: readonly SinkSpan[], name: string) => {
  const { traceId } = only(
    spans.filter((span) => span.name === name),
    name,
  )
  return spans.filter((span) => span.traceId === traceId)
}

describe('a trace of a call over three hops', () => {
  it('arrives at an OTLP collector as one connected tree, with span links for the dependency graph', async () => {
    const { chain, sink } = await sinkAndChain()
    const [first] = chain.nodes as [Node]
    await knows(first, 'd.add')
    const client = await connect(first.url)
    const results = await client.request([
      { name: 'near', fun: 'a.double', args: [4] },
      { name: 'far', fun: 'd.double', args: [3] },
      { name: 'sum', fun: 'd.add', args: ['near', 'far'] },
    ])
    expect(results).toEqual({ sum: 14 })
    await client.close()
    await chain[Symbol.asyncDispose]()
    expect(new Set(sink.requests)).toEqual(new Set(['POST /v1/traces application/json']))

    const spans = traceOf(sink.spans, 'command d.add')
    const root = only(
      spans.filter((span) => span.parentSpanId === ''),
      'without a parent',
    )
    expect(root).toMatchObject({
      name: 'request',
      kind: SERVER,
      node: 'a',
      resource: {
        'service.name': first.settings.clusterId,
        'service.instance.id': first.url,
        'service.version': expect.any(String),
        'mpreg.node.name': 'a',
      },
    })
    // Every span except the root has its parent in the trace.
    const ids = new Set(spans.map((span) => span.spanId))
    for (const span of spans) if (span !== root) expect(ids).toContain(span.parentSpanId)

    // The first node has no direct link, so it tries to dial one and fails.
    const dials = spans.filter((span) => span.name === 'dial')
    for (const { attributes, node } of dials)
      expect([node, attributes['mpreg.linked']]).toEqual(['a', false])
    const childrenOf = (parent: SinkSpan) =>
      spans.filter((span) => span.parentSpanId === parent.spanId && span.name !== 'dial')
    const commands = childrenOf(root)
    expect(
      commands
        .map(({ attributes, kind, name, node }) => [name, kind, node, attributes['mpreg.level']])
        .sort(),
    ).toEqual([
      ['command a.double', INTERNAL, 'a', 0],
      ['command d.add', INTERNAL, 'a', 1],
      ['command d.double', INTERNAL, 'a', 0],
    ])
    const [near, sum, far] = ['command a.double', 'command d.add', 'command d.double'].map((name) =>
      only(
        commands.filter((span) => span.name === name),
        name,
      ),
    ) as [SinkSpan, SinkSpan, SinkSpan]
    expect(sum.links.toSorted()).toEqual([near.spanId, far.spanId].toSorted())
    expect(near.links).toEqual([])
    expect(far.links).toEqual([])

    for (const [command, fun] of [
      [far, 'd.double'],
      [sum, 'd.add'],
    ] as const) {
      const way: SinkSpan[] = []
      for (let at = command; childrenOf(at).length > 0; at = way.at(-1) as SinkSpan)
        way.push(only(childrenOf(at), `under ${at.name}`))
      expect(way.map(({ kind, name, node }) => [name, kind, node])).toEqual([
        [`call ${fun}`, CLIENT, 'a'],
        [`forward ${fun}`, INTERNAL, 'b'],
        [`forward ${fun}`, INTERNAL, 'c'],
        [`execute ${fun}`, SERVER, 'd'],
      ])
      const [call, , , execution] = way as [SinkSpan, SinkSpan, SinkSpan, SinkSpan]
      expect(call.attributes).toMatchObject({
        'rpc.system.name': 'mpreg',
        'rpc.method': fun,
        'mpreg.target_node': chain.url(3),
        'mpreg.next_hop': chain.url(1),
        'server.address': '127.0.0.1',
      })
      expect(execution.attributes).toMatchObject({ 'mpreg.caller_node': first.url })
      expect(execution.startMs).toBeGreaterThan(call.startMs - 5)
      expect(call.endMs - call.startMs).toBeGreaterThan(execution.endMs - execution.startMs)
    }
    expect(spans.length - dials.length).toBe(12)
  })

  it('continues the trace context that a client sends, and marks the spans that failed', async () => {
    const { chain, sink } = await sinkAndChain({ tracingSampleRatio: 0 })
    const [first] = chain.nodes as [Node]
    await knows(first, 'd.fail')
    const client = await connect(first.url)
    const { error, traceId } = await client.callTraced({}, 'd.fail')
    await client.call('d.double', 1)
    await client.close()
    await chain[Symbol.asyncDispose]()
    expect(error?.message).toContain('no luck today')
    // With a sampling ratio of 0, only calls that arrive with a trace context are traced.
    expect(new Set(sink.spans.map((span) => span.traceId))).toEqual(new Set([traceId]))
    const failed = sink.spans.filter((span) => span.isFailed)
    expect(failed.map(({ name, node }) => [name, node]).sort()).toEqual([
      ['call d.fail', 'a'],
      ['execute d.fail', 'd'],
    ])
  })
})

describe('mpreg server start --otlp', () => {
  it('sends its spans to the collector, and flushes the last ones when it is stopped', async () => {
    const sink = await startOtlpSink()
    open.push(sink)
    const server = startMpreg(
      ['server', 'start', '--name', 'lone', '--no-monitoring', '--otlp', `${sink.url}/base/`],
      {
        MPREG_RELEASE: 'shop-42',
        OTEL_SERVICE_NAME: 'shop',
        OTEL_RESOURCE_ATTRIBUTES:
          'service.name=other, deployment.environment.name=test%2C%20too,nonsense',
      },
    )
    const [, url] = await server.printed(/^MPREG_URL=(.*)$/m)
    const client = await connect(url as string)
    expect(await client.call('echo', 1)).toBe(1)
    await client.close()
    server.process.kill('SIGTERM')
    expect((await server.finished).code).toBe(0)
    expect(sink.requests).toEqual(['POST /base/v1/traces application/json'])
    expect(sink.spans).toEqual([
      expect.objectContaining({
        name: 'request echo',
        node: 'lone',
        resource: {
          'service.name': 'shop',
          'service.instance.id': url,
          'service.version': 'shop-42',
          'mpreg.node.name': 'lone',
          'deployment.environment.name': 'test, too',
        },
        kind: SERVER,
      }),
    ])
  })
})

describe('a trace of a publication', () => {
  it('leads from the publisher through the intermediate nodes to each node that delivers it', async () => {
    const { chain, sink } = await sinkAndChain()
    const [first, , , last] = chain.nodes as [Node, Node, Node, Node]
    const delivered = new Promise<void>((resolve) => last.subscribe(['orders.#'], () => resolve()))
    await knows(first, 'd.add')
    while (first.explainTopic('orders.new').nodes.every(({ served }) => !served))
      await new Promise((resolve) => setTimeout(resolve, 20))
    first.publish('orders.new', { id: 7 })
    await delivered
    await chain[Symbol.asyncDispose]()
    const spans = traceOf(sink.spans, 'publish')
    const root = only(
      spans.filter((span) => span.parentSpanId === ''),
      'without a parent',
    )
    expect(root).toMatchObject({ name: 'publish', kind: PRODUCER, node: 'a' })
    const delivery = only(
      spans.filter((span) => span.name === 'deliver'),
      'deliver',
    )
    expect(delivery).toMatchObject({ kind: CONSUMER, node: 'd' })
    expect(delivery.attributes).toMatchObject({
      'messaging.system': 'mpreg',
      'messaging.destination.name': 'orders.new',
      'mpreg.deliveries': 1,
    })
    const way = [delivery]
    while (way[0] !== root)
      way.unshift(spans.find((span) => span.spanId === way[0]?.parentSpanId) as SinkSpan)
    expect(way.map(({ name, node }) => `${name} ${node}`)).toEqual([
      'publish a',
      'forward b',
      'forward c',
      'deliver d',
    ])
  })
})

describe('a collector that is unreachable or rejects spans', () => {
  it('loses those spans, and affects nothing else', async () => {
    const chain = await createSocketFabric({
      nodes: 1,
      settings: { otlpEndpoint: 'http://127.0.0.1:9' },
      prepare: (node) => node.register('one', () => 1),
    })
    open.push(chain)
    const [node] = chain.nodes as [Node]
    expect(await node.call('one')).toBe(1)
    await expect.poll(() => node.snapshot().tracing?.spans_lost).toBeGreaterThan(0)
    expect(await node.call('one')).toBe(1)
    expect(node.snapshot().tracing).toMatchObject({
      spans_exported: 0,
      last_error: expect.stringContaining('ECONNREFUSED'),
    })
  })

  it('is reported with the number of rejected spans and the reason if it rejects only some', async () => {
    const response = JSON.stringify({
      partialSuccess: { rejectedSpans: '3', errorMessage: 'too old' },
    })
    const server = createServer((request, answer) =>
      request.resume().on('end', () => answer.end(response)),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    open.push({ [Symbol.asyncDispose]: async () => void server.close() })
    const otlpEndpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const chain = await createSocketFabric({
      nodes: 1,
      settings: { otlpEndpoint },
      prepare: (node) => node.register('one', () => 1),
    })
    open.push(chain)
    const [node] = chain.nodes as [Node]
    await node.call('one')
    await expect.poll(() => node.snapshot().tracing?.spans_lost).toBeGreaterThan(0)
    expect(node.snapshot().tracing).toEqual({
      spans_exported: 0,
      spans_lost: 1,
      exports_failed: 1,
      last_error: 'too old',
    })
  })

  it('is named in the log without the parts of its URL that may hold a secret', async () => {
    const lines: string[] = []
    const otlpEndpoint = 'http://127.0.0.1:9/?key=hunter2'
    const node = await createNode(
      { otlpEndpoint, port: 0, monitoringEnabled: false },
      { logSink: (line) => lines.push(line) },
    )
    await node.start()
    open.push({ [Symbol.asyncDispose]: () => node.stop() })
    await node.call('echo', 1)
    await expect
      .poll(() => lines.join(''))
      .toContain('not accepted by the collector at http://127.0.0.1:9/v1/traces:')
    expect(lines.join('')).not.toContain('hunter2')
  })
})

describe('mpreg trace call', () => {
  it('shows the jobs that a function submitted, here or on another node', async () => {
    const nodes: Node[] = []
    for (const index of [0, 1]) {
      const peers = nodes.map(({ url }) => url)
      const node = await createNode({
        host: '127.0.0.1',
        port: 0,
        peers,
        enableDefaultQueue: true,
        logLevel: 'CRITICAL',
      })
      open.push({ [Symbol.asyncDispose]: () => node.stop() })
      nodes.push(node)
      node.register(`order.${index}`, async () => void (await node.submit(`mails${index}`, 1)))
      // A handler that takes less than 5 ms does not report its calls.
      node.register(`render.${index}`, () => sleep(10))
      await node.start()
      await node.call('queue_create', `mails${index}`, {})
      node.consume(`mails${index}`, () => node.call(`render.${index}`))
      const [first] = nodes as [Node]
      await knows(first, `order.${index}`)
      const words = ['trace', 'call', `order.${index}`, '--jobs', '1', '--url', first.url]
      // On a busy machine, a job may not have run within the second.
      await expect
        .poll(() => mpreg(words), { timeout: 15_000 })
        .toMatchObject({
          stderr: '',
          stdout: expect.stringMatching(
            new RegExp(`· send to queue mails${index}.*· · · render`, 's'),
          ),
        })
    }
  })

  it('prints each step of a call with its node and duration, without a collector', async () => {
    const { chain } = await sinkAndChain({ otlpEndpoint: null })
    const [first] = chain.nodes as [Node]
    await knows(first, 'd.add')
    const table = await mpreg(['trace', 'call', 'd.add', '2', '40', '--url', first.url])
    expect(table.stderr).toBe('')
    expect(table.stdout.startsWith('42\n')).toBe(true)
    const { code, stdout } = await mpreg([
      'trace',
      'call',
      'd.add',
      '2',
      '40',
      '--url',
      first.url,
      '--format',
      'json',
    ])
    expect(code).toBe(0)
    const { result, timeline } = JSON.parse(stdout) as {
      result: number
      timeline: {
        hop: number
        node: string
        event: string
        took_ms: number
        network_ms: number | null
      }[]
    }
    expect(result).toBe(42)
    const [a, b, c, d] = chain.nodes.map(({ url }) => url)
    // Whether the node first tries to dial depends on when dialling last failed.
    const onTheWay = timeline.filter(({ event }) => event !== 'dial')
    expect(onTheWay.map(({ event, hop, node }) => [hop, node, event])).toEqual([
      [0, 'client', 'call'],
      [1, a, 'request'],
      [1, a, 'call'],
      [2, b, 'forward'],
      [3, c, 'forward'],
      [4, d, 'execute'],
    ])
    // A step that waits for another step takes longer than that step, even though each is measured
    // by its own clock.
    const took = onTheWay.map(({ took_ms }) => took_ms)
    expect(took.toSorted((x, y) => y - x)).toEqual(took)
  })

  it('shows how far a failed call got', async () => {
    const { chain } = await sinkAndChain({ otlpEndpoint: null })
    const [first] = chain.nodes as [Node]
    await knows(first, 'd.fail')
    const { code, stderr, stdout } = await mpreg(['trace', 'call', 'd.fail', '--url', first.url])
    expect(code).toBe(1)
    expect(stderr).toContain('no luck today')
    expect(stdout).toContain('execute d.fail')
  })
})
