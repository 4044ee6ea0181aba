import { describe, expect, it } from 'vitest'
import {
  json,
  loneForwarder,
  messageWith,
  requestOf,
  responseOf,
  TRACEPARENT,
} from '../../../../test/support/lone-forwarder.ts'
import { macroTurn } from '../../base/index.ts'

const traced = { metadata: json({ traceparent: TRACEPARENT, trace_hops: [] }) }
const cancel = { kind: 'rpc-cancel', request_id: 'r', target_node: 'me', reason: '' }
const room = (result: number | null, responder = 'a') =>
  responseOf({ request_id: 'r:room', result, responder })

describe('a request that runs on this node', () => {
  it('is logged and counted, runs once, and cannot be cancelled after its answer', () => {
    const node = loneForwarder()
    node.receive(requestOf(), { routing_path: ['x', 'a'] })
    node.receive(requestOf())
    node.runs[0]?.outcome.succeeded('7')
    node.receive(cancel, { routing_path: ['x', 'a'] })
    expect(node.sent).toMatchObject([
      { to: 'a', body: { success: true, result: 7, routing_path: ['x', 'a', 'me'] } },
    ])
    expect(node.counts()).toEqual({ requests_executed: 1, requests_duplicate: 1 })
    expect(node.stops).toEqual([])
    expect(node.lines).toEqual([
      'debug request r f runs here from=a routing_path=x>a federation_path=moss',
    ])
  })

  it.each([
    [250, 250],
    [0, 0],
    [-1, Number.POSITIVE_INFINITY],
    ['5', Number.POSITIVE_INFINITY],
  ])('with a deadline of %j may take %d ms', (deadline_ms, remainingMs) => {
    const node = loneForwarder()
    node.receive(requestOf({ target_node: null, target_cluster: null }), {
      metadata: json({ deadline_ms }),
    })
    expect(node.runs).toMatchObject([{ remainingMs, flow: undefined }])
  })

  it('is refused if its version constraint is malformed', () => {
    const node = loneForwarder()
    node.receive(requestOf({ version_constraint: '>=banana' }))
    expect(node.sent).toMatchObject([{ body: { success: false, error: { command: 'f' } } }])
    expect(node.counts()).toEqual({ requests_refused: 1 })
  })

  it('reports its failure in the answer and in its span', () => {
    const node = loneForwarder()
    node.receive(requestOf(), traced)
    node.runs[0]?.outcome.failed(new TypeError('no'), { code: 7, message: 'm', details: 'd' })
    const thrown = { error: 'no', command: 'f', error_type: 'TypeError' }
    const error = { ...thrown, code: 7, message: 'm', details: 'd' }
    expect(node.sent[0]?.body.error).toEqual(error)
    expect(node.sent[0]?.headers.metadata).toEqual({ trace_hops: [] })
    expect(node.spans).toMatchObject([{ failure: JSON.stringify(error), isEnded: true }])
  })

  it('is stopped once by a cancellation, which ends its span', () => {
    const node = loneForwarder()
    node.receive(requestOf(), traced)
    node.receive(cancel)
    node.receive(cancel)
    expect(node.stops).toEqual(['the caller is no longer waiting'])
    expect(node.spans).toMatchObject([
      { failure: 'the caller is no longer waiting', isEnded: true },
    ])
  })

  it('counts against the limit of its neighbour, which starts afresh with a new link', () => {
    const node = loneForwarder()
    node.receive(requestOf({ request_id: '1' }))
    node.receive(requestOf({ request_id: '2' }))
    node.receive(requestOf({ request_id: '3' }), { routing_path: ['b'] })
    node.forwarder.linkLost('a')
    node.receive(requestOf({ request_id: '4' }))
    const lists = node.runs.map(({ source }) => source.inFlight)
    expect(lists.map((list) => lists.indexOf(list))).toEqual([0, 0, 2, 3])
  })

  it('has the origin that it names, or else the address of its entry node', () => {
    const texts: string[] = []
    const read = (text: string) => {
      texts.push(text)
      return { text }
    }
    const node = loneForwarder({}, { read, of: (labels: object) => labels } as never)
    const metadata = json({ origin: 'web shop' })
    node.receive(requestOf({ request_id: '1' }), { metadata })
    node.receive(requestOf({ request_id: '2' }), { metadata })
    node.receive(requestOf({ request_id: '3' }), { routing_path: ['ws://old:1', 'a'] })
    node.receive(requestOf({ request_id: '4' }), { metadata: json({ origin: 'a"b' }) })
    expect(node.runs.map(({ source }) => source.origin)).toEqual([
      { text: 'web shop' },
      { text: 'web shop' },
      { entry: 'old:1' },
      { entry: 'a' },
    ])
    expect(texts).toEqual(['web shop'])
  })
})

describe('the partial results of a request', () => {
  function streaming() {
    const node = loneForwarder()
    node.world.frameBytesMax = 4_096 + 3_000
    node.receive(requestOf(), { metadata: json({ parts_ahead: 1 }) })
    return { ...node, flow: node.runs[0]?.flow }
  }

  it('are numbered, wait for the acknowledgement of the caller, and end before the answer', async () => {
    const node = streaming()
    void node.flow?.part('x')
    void node.flow?.part('y')
    await node.env.advance(1)
    node.receive(room(1, 'b'))
    expect(node.sent).toHaveLength(1)
    node.receive(room(1))
    node.runs[0]?.outcome.succeeded('7')
    node.receive(room(2))
    const parts = (result: object) => ({ request_id: 'r:parts', success: true, result })
    expect(node.sent.map(({ body }) => body)).toMatchObject([
      parts({ first: 0, last: false, parts: ['x'] }),
      parts({ first: 1, last: false, parts: ['y'] }),
      parts({ first: 2, last: true, parts: [] }),
      { request_id: 'r', result: 7 },
    ])
    expect(node.counts()).toEqual({ requests_executed: 1, late_answers: 2 })
  })

  it('must fit the link even at three bytes per character', () => {
    expect(() => streaming().flow?.part('x'.repeat(999))).toThrow('the caller allows 1000;')
  })

  it('stop the function if the caller wants no more', async () => {
    const node = streaming()
    const waiting = node.flow?.part('x')
    node.receive(room(null))
    expect(node.stops).toEqual(['the caller is no longer waiting'])
    await expect(waiting).rejects.toThrow('the caller is no longer waiting')
  })
})

describe('the answer to a request', () => {
  type Node = ReturnType<typeof loneForwarder>
  function answered(text: string, prepare: (world: Node['world']) => unknown, headers = {}): Node {
    const node = loneForwarder()
    node.receive(requestOf({ reply_to: 'x' }), { routing_path: ['x', 'a'], ...headers })
    prepare(node.world)
    node.runs[0]?.outcome.succeeded(JSON.stringify(text))
    return node
  }

  it.each([
    ['x', 5_901, {}, true],
    ['x', 5_902, {}, false],
    ['€', 1_967, {}, true],
    ['€', 1_968, {}, false],
    ['x', 5_895, traced, true],
    ['x', 5_896, traced, false],
  ])('of %s times %d must fit the link with its envelope and trace', (one, count, more, fits) => {
    const { sent } = answered(
      one.repeat(count),
      (world) => Object.assign(world, { frameBytesMax: 10_000 }),
      more,
    )
    const error = `the answer has about ${count * Buffer.byteLength(one) + 2} bytes, more than the link to a carries (10000); ask for less`
    expect(sent.map(({ body }) => body.error)).toEqual([
      fits ? null : { error, command: 'f', error_type: 'MessageTooLargeError' },
    ])
  })

  it('is replaced by an error if it is large and its link has no room', () => {
    const tight = (world: Node['world']) => Object.assign(world, { roomCharacters: 2_000 })
    expect(answered('x'.repeat(39_999), tight).sent.map(({ body }) => body.error)).toEqual([
      {
        error:
          'the link to a has no room for an answer of about 40001 bytes; make fewer such calls at a time',
        command: 'f',
        error_type: 'SendBufferFullError',
      },
    ])
    expect(answered('x'.repeat(39_998), tight).sent).toEqual([])
    expect(answered('x'.repeat(39_999), () => {}).sent).toMatchObject([{ body: { success: true } }])
  })

  it.each([
    ['another neighbour', { nextHop: 'b' }, 'b'],
    ['a new link', { dialable: new Set(['x']) }, 'x'],
  ])('goes over %s if the link of the request is gone', async (_, change, to) => {
    const node = answered('x'.repeat(50_000), (world) =>
      Object.assign(world, change).linked.delete('a'),
    )
    await macroTurn()
    expect(node.sent).toMatchObject([{ to, body: { success: true } }])
    expect(node.counts()).toEqual({ requests_executed: 1 })
    expect(node.dials).toEqual(to === 'x' ? ['x'] : [])
  })

  it('is counted and logged if even a new link refuses it', async () => {
    const full = new Set(['a', 'b', 'x'])
    const node = answered('', (world) =>
      Object.assign(world, { full, nextHop: 'b', dialable: new Set(['x']) }),
    )
    await macroTurn()
    expect(node.counts()).toEqual({ requests_executed: 1, replies_undeliverable: 1 })
    expect(node.lines.at(-1)).toBe('debug answer to x for r has no way')
  })

  it('names the node and the reason if the request is refused unread', () => {
    const node = loneForwarder()
    const frame = node.forwarder.refusedCall(messageWith(requestOf()), 'barred')
    expect(JSON.parse(frame?.text ?? '').payload.payload).toMatchObject({
      success: false,
      error: { error: 'fabric_forward_failed', reason: 'barred', refused_by: 'me' },
    })
    expect(node.counts()).toEqual({ requests_refused: 1 })
  })
})
