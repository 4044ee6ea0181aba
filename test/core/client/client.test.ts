import { getEventListeners } from 'node:events'
import { createServer, type Server } from 'node:http'
import { afterAll, afterEach, beforeAll, describe, expect, expectTypeOf, it, vi } from 'vitest'
import { WebSocketServer } from 'ws'
import { connect as connectInBrowser } from '../../../src/client.ts'
import {
  type Client,
  ClientClosedError,
  type ClientOptions,
  CommandNotFoundError,
  ConnectionLostError,
  connect,
  createNode,
  type Functions,
  type Message,
  type Node,
  OperationRefusedError,
  OverloadedError,
  RequestTimeoutError,
  RpcError,
} from '../../../src/index.ts'

interface Shop {
  add(a: number, b: number): number
  price(item: string): Promise<{ amount: number }>
}

let node: Node
const clients: Client<never>[] = []
/** Callbacks that finish the running calls of `hold`. */
const held: (() => void)[] = []

beforeAll(async () => {
  node = await createNode({
    listen: ['tcp://127.0.0.1:0'],
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
    rpcRequestsPerConnectionMax: 5,
  })
  node.register('add', (a: number, b: number) => a + b, { params: { a: 'float', b: 'float' } })
  node.register('price', async (item: string) => ({ amount: item.length }))
  node.register('sleep', (ms: number) => new Promise((resolve) => setTimeout(resolve, ms, ms)))
  node.register('hold', () => new Promise<void>((resolve) => held.push(resolve)))
  node.register('remote_failure', () => ({
    error: 'division by zero',
    command: 'divide',
    error_type: 'ZeroDivisionError',
  }))
  await node.start()
})

afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()))
})

afterAll(() => node.stop())

async function open<F = Functions>(options: Partial<ClientOptions> = {}): Promise<Client<F>> {
  const client = await connect<F>({ url: node.url, ...options })
  clients.push(client as Client<never>)
  return client
}

describe.each(['ws', 'tcp'])('over %s', (protocol) => {
  const url = () => node.endpoints.find((endpoint) => endpoint.startsWith(`${protocol}:`)) as string

  it('calls functions with positional and named arguments', async () => {
    const client = await open({ url: url() })
    expect(await client.call('add', 1, 2)).toBe(3)
    expect(await client.callWith({ kwargs: { b: 5 } }, 'add', 1)).toBe(6)
  })

  it("leaves no listener on the caller's abort signal, however its calls end", async () => {
    const client = await open({ url: url() })
    const controller = new AbortController()
    const { signal } = controller
    const listeners = () => getEventListeners(signal, 'abort').length
    await client.callWith({ signal }, 'add', 1, 2)
    await expect(client.callWith({ signal }, 'nothing')).rejects.toThrow(CommandNotFoundError)
    await expect(client.callWith({ signal, timeoutMs: 1 }, 'sleep', 50)).rejects.toThrow(
      RequestTimeoutError,
    )
    expect(listeners()).toBe(0)
    const aborted = client.callWith({ signal }, 'sleep', 50)
    expect(listeners()).toBe(1)
    controller.abort(new Error('enough'))
    await expect(aborted).rejects.toThrow('enough')
    expect(listeners()).toBe(0)
  })

  it('runs a dependency graph', async () => {
    const client = await open({ url: url() })
    const cmds = [
      { name: 'p', fun: 'price', args: ['apple'] },
      { name: 'total', fun: 'add', args: ['p.amount', 10] },
    ]
    expect(await client.request(cmds)).toEqual({ total: 15 })
    const full = await client.requestFull(cmds, {
      returnIntermediateResults: true,
      includeExecutionSummary: true,
    })
    expect(full.results).toEqual({ total: 15 })
    expect(full.intermediateResults).toHaveLength(2)
    expect(full.executionSummary).toMatchObject({ total_levels: 2 })
  })

  it('accepts a subscription with an unlimited backlog, and one to an empty topic name', async () => {
    const client = await open({ url: node.url })
    await client.publish('endless', 'before')
    const first = Promise.withResolvers<unknown>()
    const backlogSeconds = Number.POSITIVE_INFINITY
    await client.subscribe('endless', ({ payload }) => first.resolve(payload), { backlogSeconds })
    expect(await first.promise).toBe('before')
    await (await client.subscribe('', () => {})).unsubscribe()
  })

  it('delivers each message once, whether live or from the backlog', async () => {
    const client = await open({ url: url() })
    const topic = `t.${protocol}.a`
    await client.publish(topic, 0)
    const received: unknown[] = []
    const subscription = await client.subscribe(
      [`t.${protocol}.*`, topic],
      (message) => received.push(message.payload),
      {
        backlogSeconds: 60,
      },
    )
    await client.publish(topic, { n: 1 }, { priority: 2 })
    await expect.poll(() => received).toEqual([0, { n: 1 }])
    await subscription.unsubscribe()
    await client.publish(topic, 2)
    expect(received).toHaveLength(2)
    expect(client.stats().subscriptions).toBe(0)
  })
})

describe('typed calls', () => {
  it('autocomplete and type-check names, arguments and results', async () => {
    const client = await open<Shop>()
    expectTypeOf(client.call<'add'>).parameters.toEqualTypeOf<['add', number, number]>()
    const sum = await client.call('add', 1, 2)
    expectTypeOf(sum).toEqualTypeOf<number>()
    const price = await client.call('price', 'pear')
    expectTypeOf(price).toEqualTypeOf<{ amount: number }>()
    // @ts-expect-error -- no such function
    await expect(client.call('nope')).rejects.toThrow(CommandNotFoundError)
    // @ts-expect-error -- wrong argument type
    await expect(client.call('add', 'x', 1)).rejects.toThrow(RpcError)
    expect([sum, price]).toEqual([3, { amount: 4 }])
    const other = await client.untyped.call('echo', 'any name')
    expectTypeOf(other).toEqualTypeOf<unknown>()
    expect(other).toBe('any name')
  })
})

describe('values', () => {
  it('keep every digit of an integer, and raw results keep their exact JSON text', async () => {
    const client = await open()
    expect(await client.call('echo', 18446744073709551615n)).toBe(18446744073709551615n)
    expect((await client.callRaw({}, 'echo', 1)).text).toBe('1')
    expect(await client.call('echo', 'echo')).toBe('echo')
    expect(await client.call('echo', { deep: [null, true, 'x'] })).toEqual({
      deep: [null, true, 'x'],
    })
    expect(await client.call('echos')).toEqual([])
  })
})

describe('failures', () => {
  it('include the code, message, details and explanation', async () => {
    const client = await open()
    const error = await client.call('ad', 1).catch((e: unknown) => e)
    expect(error).toBeInstanceOf(CommandNotFoundError)
    expect(error).toMatchObject({
      code: 'command_not_found',
      rpcCode: 1001,
      message: "Command not found: ad: no node registers 'ad'; did you mean 'add'?",
      details: 'Command not found: ad',
      explanation: { similar: ['add'] },
    })
    await expect(client.call('add', 1)).rejects.toMatchObject({
      rpcCode: 1003,
      details: expect.stringContaining('missing 1 required'),
    })
  })

  it('on another node are returned as a value or thrown as an error, depending on raiseRemoteFailures', async () => {
    expect(await (await open({ raiseRemoteFailures: false })).call('remote_failure')).toMatchObject(
      { error_type: 'ZeroDivisionError' },
    )
    const strict = await open()
    await expect(strict.call('remote_failure')).rejects.toMatchObject({
      rpcCode: 1003,
      message: 'RPC execution failed: ZeroDivisionError: division by zero',
      details: { error_type: 'ZeroDivisionError' },
    })
  })

  it('caused by a timeout, an abort or overload each have their own class', async () => {
    const client = await open()
    await expect(client.callWith({ timeoutMs: 30 }, 'sleep', 500)).rejects.toThrow(
      RequestTimeoutError,
    )
    const controller = new AbortController()
    const aborted = client.callWith({ signal: controller.signal }, 'sleep', 500)
    controller.abort(new Error('changed my mind'))
    await expect(aborted).rejects.toThrow('changed my mind')
    const busy = await open()
    const calls = Array.from({ length: 6 }, () => busy.call('hold'))
    await expect(calls.at(-1)).rejects.toThrow(OverloadedError)
    for (const end of held.splice(0)) end()
    const outcomes = await Promise.allSettled(calls)
    const refused = outcomes
      .filter((outcome) => outcome.status === 'rejected')
      .map((outcome) => outcome.reason as OverloadedError)
    expect(refused).toHaveLength(1)
    expect(refused[0]).toBeInstanceOf(OverloadedError)
    expect(refused[0]?.retryAfterMs).toBe(100)
    expect(client.stats().pending).toBe(0)
  })

  it('include calls beyond the limit on pending requests', async () => {
    const client = await open({ pendingMax: 2 })
    const calls = Array.from({ length: 3 }, () => client.call('sleep', 20))
    const outcomes = await Promise.allSettled(calls)
    expect(outcomes.map((outcome) => outcome.status)).toEqual([
      'fulfilled',
      'fulfilled',
      'rejected',
    ])
  })

  it('of the first connection reject with a one-line message', async () => {
    await expect(connect('ws://127.0.0.1:9')).rejects.toThrow(/ECONNREFUSED/)
    await expect(connect('gopher://x')).rejects.toThrow('Unsupported transport protocol: gopher')
  })

  it('name an invalid option after the URL', async () => {
    const dials: ((url: string) => Promise<unknown>)[] = [connect, connectInBrowser]
    for (const dial of dials) {
      const connecting = Reflect.apply(dial, undefined, ['gopher://x', { timeoutMs: -1 }])
      await expect(connecting).rejects.toMatchObject({
        name: 'InvalidOptionError',
        message: expect.stringContaining("'timeoutMs'"),
      })
      // `map` passes an index as the second argument.
      await expect(['gopher://x'].map(dial)[0]).rejects.toThrow('Unsupported transport protocol')
    }
  })

  it('of a closed client say that it is closed', async () => {
    const client = await open()
    const running = client.call('sleep', 1000)
    await client.close()
    await expect(running).rejects.toThrow(ClientClosedError)
    await expect(client.call('add', 1, 2)).rejects.toThrow(ClientClosedError)
    expect(client.state).toBe('closed')
  })
})

describe('topics', () => {
  it('can be iterated, and drop the oldest messages if the loop falls behind', async () => {
    const client = await open()
    const messages = client.messages('it.*', { queueMax: 2 })
    const first = messages.next()
    await expect.poll(() => client.stats().subscriptions).toBe(1)
    await expect.poll(() => node.snapshot().pubsub.active_subscriptions).toBeGreaterThan(0)
    for (const n of [1, 2, 3, 4]) await client.publish('it.x', n)
    expect((await first).value?.payload).toBe(1)
    expect([
      (await messages.next()).value?.payload,
      (await messages.next()).value?.payload,
    ]).toEqual([3, 4])
    await messages.return?.()
    expect(client.stats().subscriptions).toBe(0)
  })

  it('support request and reply', async () => {
    const client = await open()
    await client.subscribe(
      'ask',
      (message: Message) =>
        void client.publish(message.headers.reply_to as string, `re: ${String(message.payload)}`),
    )
    expect((await client.publishWithReply('ask', 'hello')).payload).toBe('re: hello')
    await expect(client.publishWithReply('nobody', 1, { timeoutMs: 50 })).rejects.toThrow(
      'Reply timeout after 0.05 seconds',
    )
    await expect.poll(() => client.stats().subscriptions).toBe(1)
  })

  it('survive a subscriber that throws', async () => {
    const client = await open()
    const toConsole = vi.spyOn(console, 'error').mockImplementation(() => {})
    const received: unknown[] = []
    await client.subscribe('fragile', (message) => {
      received.push(message.payload)
      throw new Error('broken subscriber')
    })
    await client.publish('fragile', 1)
    await client.publish('fragile', 2)
    await expect.poll(() => received).toEqual([1, 2])
    expect(toConsole).toHaveBeenCalledWith(
      'mpreg: subscriber of fragile failed:',
      expect.objectContaining({ message: 'broken subscriber' }),
    )
    toConsole.mockRestore()
  })
})

/**
 * Starts a scripted server that replies through `answer`. It can be stopped and started again on
 * the same port.
 */
async function scripted(
  answer: (frame: Record<string, unknown>, reply: (frame: object) => void) => void,
) {
  let server: Server | undefined
  let sockets: WebSocketServer | undefined
  const received: Record<string, unknown>[] = []
  let port = 0
  const up = async () => {
    server = createServer()
    sockets = new WebSocketServer({ server })
    sockets.on('connection', (socket) =>
      socket.on('message', (data: Buffer) => {
        const frame = JSON.parse(data.toString()) as Record<string, unknown>
        received.push(frame)
        answer(frame, (reply) => socket.send(Buffer.from(JSON.stringify(reply))))
      }),
    )
    await new Promise<void>((resolve) => (server as Server).listen(port, '127.0.0.1', resolve))
    port = ((server as Server).address() as { port: number }).port
  }
  const down = async () => {
    for (const socket of sockets?.clients ?? []) socket.terminate()
    sockets?.close()
    await new Promise((resolve) => server?.close(resolve))
  }
  await up()
  return { url: () => `ws://127.0.0.1:${port}`, up, down, received }
}

const ack = (frame: Record<string, unknown>, success = true, error: string | null = null) => ({
  role: 'pubsub-ack',
  operation_id: frame.u,
  success,
  error,
  u: `ack_${String(frame.u)}`,
})

describe('a lost connection', () => {
  it('is restored with its subscriptions under new ids, while calls in flight reject and later calls wait', async () => {
    const server = await scripted((frame, reply) => {
      if (frame.role === 'pubsub-subscribe') {
        reply(ack(frame))
        const { subscription_id } = frame.subscription as { subscription_id: string }
        const message = {
          topic: 'a',
          payload: server.received.length,
          timestamp: 1,
          message_id: `m${server.received.length}`,
          publisher: 'p',
          headers: {},
        }
        reply({ role: 'pubsub-notification', message, subscription_id, u: 'n' })
      } else if (frame.role === 'rpc') {
        const [cmd] = frame.cmds as { name: string; fun: string }[]
        if (cmd?.fun === 'echo') reply({ r: { [cmd.name]: 'back' }, error: null, u: frame.u })
      }
    })
    const states: string[] = []
    const client = await open({ url: server.url(), onState: (state) => states.push(state) })
    const payloads: unknown[] = []
    await client.subscribe('a', (message) => payloads.push(message.payload), { backlogSeconds: 10 })
    const silent = client.call('silent')
    await server.down()
    await expect(silent).rejects.toThrow(ConnectionLostError)
    expect(client.state).toBe('disconnected')
    const later = client.call('echo', 1)
    await server.up()
    expect(await later).toBe('back')
    await expect.poll(() => payloads.length).toBe(2)
    const subscriptions = server.received
      .filter((frame) => frame.role === 'pubsub-subscribe')
      .map((frame) => frame.subscription as Record<string, unknown>)
    expect(subscriptions).toHaveLength(2)
    expect(subscriptions[0]?.subscription_id).not.toBe(subscriptions[1]?.subscription_id)
    expect(subscriptions[1]).toMatchObject({
      get_backlog: true,
      patterns: [{ pattern: 'a', exact_match: true }],
    })
    expect(states).toEqual(['connected', 'disconnected', 'connected'])
    expect(client.stats().reconnects).toBe(1)
    await client.close()
    await server.down()
  })

  it('closes the client if reconnecting is off', async () => {
    const server = await scripted(() => {})
    const client = await open({ url: server.url(), reconnect: false })
    const call = client.call('x')
    await server.down()
    await expect(call).rejects.toThrow(ConnectionLostError)
    expect(client.state).toBe('closed')
  })
})

describe('a misbehaving server', () => {
  it('does not break the client with noise, unknown replies, refused operations or replies with a role', async () => {
    const server = await scripted((frame, reply) => {
      reply([1, 2])
      reply({ r: 1, u: 'nobody' })
      reply({ role: 'pubsub-notification', subscription_id: 'unknown', message: {} })
      if (frame.role === 'rpc') {
        const [cmd] = frame.cmds as { name: string }[]
        reply({ role: 'rpc-response', r: { [cmd?.name ?? '']: 5 }, u: frame.u })
      } else reply(ack(frame, false, 'not today'))
    })
    const client = await open({ url: server.url() })
    expect(await client.call('f')).toBe(5)
    await expect(client.publish('t', 1)).rejects.toThrow(OperationRefusedError)
    await expect(client.subscribe('t', () => {})).rejects.toThrow('not today')
    expect(client.stats()).toMatchObject({ framesIgnored: 9, subscriptions: 0, pending: 0 })
    await client.close()
    await server.down()
  })
})
