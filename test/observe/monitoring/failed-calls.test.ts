/** A failed call is listed once, under the function that failed, whatever that function threw. */
import { expect, it, onTestFinished } from 'vitest'
import { type CallRow, MANAGEMENT_ROOT } from '../../../src/core/wire/index.ts'
import { connect, createNode, type Node, RpcError } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { stallFreeEnv } from '../../support/stall-free-env.ts'

function unreadable<T extends object>(target: T, ...keys: string[]): T {
  const get = () => {
    throw new Error('this getter throws')
  }
  for (const key of keys) Object.defineProperty(target, key, { get, enumerable: true })
  return target
}

function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

const KEYS = ['code', 'rpcCode', 'message', 'name', 'details', 'explanation', 'cause', 'stack']
const THROWN: Readonly<Record<string, () => unknown>> = {
  error: () => new Error('down'),
  null: () => null,
  undefined: () => undefined,
  symbol: () => Symbol('down'),
  bare: () => Object.create(null),
  revoked,
  body: () => ({ code: 404, error: 'no such user' }),
  'numeric-message': () => ({ code: 500, message: 7 }),
  details: () => new RpcError({ code: 500, message: 'down', details: unreadable({}, 'command') }),
  inherited: () =>
    new RpcError({ code: 500, message: 'down', details: Object.create(unreadable({}, 'command')) }),
  explanation: () =>
    new RpcError({ code: 500, message: 'down', explanation: unreadable({}, 'fun', 'summary') }),
  ...Object.fromEntries(
    KEYS.flatMap((key) => [
      [`object-${key}`, () => unreadable({ code: 500, message: 'down' }, key)],
      [`error-${key}`, () => unreadable(new Error('down'), key)],
    ]),
  ),
}
const FAILING = {
  throws: () => Promise.reject(new Error('down')),
  hangs: () => new Promise(() => {}),
}
const WAYS = ['alone', 'in_graph', 'followed'] as const
const PLACES = ['front', 'back'] as const

async function twoNodes() {
  const env = stallFreeEnv()
  const start = async (name: string, peers: string[]) => {
    const register = (node: Node) => {
      const fail = (kind: string) => {
        throw THROWN[kind]?.()
      }
      node.register(`${name}.good`, () => 1)
      node.register(`${name}.sync`, fail)
      node.register(`${name}.async`, async (kind: string) => fail(kind))
      for (const [kind, body] of Object.entries(FAILING))
        for (const way of WAYS) node.register(`${name}.${kind}.${way}`, body)
    }
    const settings = { name, peers, rpcRequestTimeoutSeconds: 2 }
    const started = await startMonitored(settings, register, { env })
    onTestFinished(() => started.stop())
    return started
  }
  const front = await start('front', [])
  const back = await start('back', [front.node.url])
  const client = await connect(front.node.url)
  onTestFinished(() => client.close())
  await waitUntil('the functions of both nodes', () => client.call('back.good').catch(() => false))
  // A request with an id can be followed, and is run by other code than a plain graph.
  const afterGoodCall = (fun: string, ...args: unknown[]) =>
    client.request(
      [
        { name: 'first', fun: 'front.good', args: [] },
        { name: 'second', fun, args: [...args, 'first'] },
      ],
      fun.endsWith('followed') ? { id: fun.replaceAll('.', '_') } : {},
    )
  return { afterGoodCall, back, client, front }
}

it('lists each failed call once, under the function that failed', async () => {
  const { afterGoodCall, back, client, front } = await twoNodes()
  const kinds = [...Object.keys(FAILING), 'missing']
  const names = PLACES.flatMap((place) =>
    kinds.flatMap((kind) => WAYS.map((way) => `${place}.${kind}.${way}`)),
  )
  const request = (fun: string) => (fun.endsWith('alone') ? client.call(fun) : afterGoodCall(fun))
  await Promise.all(names.map((fun) => expect(request(fun)).rejects.toBeInstanceOf(RpcError)))
  await waitUntil('the calls to end', () => back.node.snapshot().rpc.requests_in_flight === 0)
  const calls: CallRow[] = (await front.json(`${MANAGEMENT_ROOT}/calls`)).body.calls
  // Calls of 'back.good' were refused while the nodes were finding each other.
  const listed = calls.map((call) => call.function).filter((fun) => fun !== 'back.good')
  expect(listed.sort()).toEqual(names.sort())
})

it('lists a graph that fails on a node without monitoring', async () => {
  const { afterGoodCall, client, front } = await twoNodes()
  const bare = await createNode({
    peers: [front.node.url],
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
  })
  onTestFinished(() => bare.stop())
  bare.register('bare.good', () => 1)
  bare.register('bare.throws', FAILING.throws)
  await bare.start()
  await waitUntil('the third node', () => client.call('bare.good').catch(() => false))
  await expect(afterGoodCall('bare.throws')).rejects.toThrow('down')
  const { calls } = (await front.json(`${MANAGEMENT_ROOT}/calls?outcome=failed`)).body
  expect(calls).toMatchObject([{ function: 'bare.throws' }])
})

it('passes on the code of an error whose details cannot be read', async () => {
  const { client } = await twoNodes()
  await expect(client.call('front.async', 'details')).rejects.toMatchObject({ rpcCode: 500 })
})

it('names the failing function of a graph in the alert about the error rate', async () => {
  const { afterGoodCall, front } = await twoNodes()
  await Promise.allSettled(Array.from({ length: 200 }, () => afterGoodCall('back.throws.in_graph')))
  const alerts = async () => JSON.stringify((await front.json('/alerts')).body)
  await expect.poll(alerts).toContain("failures are 'back.throws.in_graph'")
})

it.each(PLACES)('fails only the call, whatever a function on the %s node throws', async (place) => {
  const { afterGoodCall, client } = await twoNodes()
  for (const kind of Object.keys(THROWN)) {
    for (const fun of [`${place}.sync`, `${place}.async`]) {
      await expect(client.call(fun, kind), kind).rejects.toBeInstanceOf(RpcError)
      await expect(afterGoodCall(fun, kind), kind).rejects.toBeInstanceOf(RpcError)
    }
  }
  expect(await client.call(`${place}.good`)).toBe(1)
})
