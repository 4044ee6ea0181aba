/**
 * The application's users get only the errors that were written for them, on any way to their
 * browser.
 */
import { describe, expect, it } from 'vitest'
import {
  NonRetryableError,
  RpcError,
  SchemaError,
  UserFacingError,
  type UserGrant,
} from '../../../src/index.ts'
import { collect } from '../../jobs/output/events.ts'
import { post } from '../../node/web/web-world.ts'
import { linked, listRuns, PEER_TOKENS, startSite, tokenOf, until } from './users-world.ts'

const SECRET = 'the key hunter2 is refused'
const WRITTEN = 'sold out'
const HIDDEN = /(?:the server could not do this, and its log says why|failed) \(trace \w{32}\)/
const ADA: UserGrant = {
  id: 'ada',
  call: ['*'],
  jobs: ['*'],
  list: ['*'],
  publish: ['news', 'mpreg.rpc.request.#'],
  subscribe: ['mpreg.rpc.request.#'],
}

class SoldOutError extends UserFacingError {
  override readonly name = 'SoldOutError'
}

const FOR_SERVERS = {
  'an Error': () => new Error(SECRET),
  'a NonRetryableError': () => new NonRetryableError(SECRET),
  'a text': () => SECRET,
  'the body of an answer': () => ({ code: 402, message: SECRET }),
  'the RpcError of another library': () =>
    Object.assign(new Error(SECRET), { name: 'RpcError', code: 7 }),
  'an error around one for users': () => new Error(SECRET, { cause: new UserFacingError(WRITTEN) }),
  'a refused event': () => new SchemaError(`invalid event on a: payload: ${SECRET}`, []),
}
const FOR_USERS = {
  'an RpcError': () => new RpcError({ code: 409, message: WRITTEN }),
  'a refusal': () => new RpcError({ code: 403, message: WRITTEN }),
  'a UserFacingError': () => new UserFacingError(WRITTEN, { cause: new Error(SECRET) }),
  'a subclass of it': () => new SoldOutError(WRITTEN),
}
const THROWN: Record<string, () => unknown> = {
  ...FOR_SERVERS,
  ...FOR_USERS,
  'refused arguments': () => new SchemaError(`invalid call of charge: card: ${SECRET}`, []),
}

const fail = (kind: unknown): never => {
  throw THROWN[String(kind)]?.()
}
const seenIn = (work: Promise<unknown>): Promise<string> =>
  work.then(JSON.stringify, (error) => JSON.stringify([error.message, { ...error }, error.cause]))

async function startShop() {
  const settings = { ...PEER_TOKENS, rpcErrorDetailsStack: true }
  const gateway = { functions: ['near', 'far'], outputs: ['orders'] }
  const site = await startSite({ gateway }, settings)
  const { node: other } = await startSite({}, { ...settings, peers: [site.node.url] })
  site.node.register('near', fail)
  site.node.register('guarded', (_kind: string) => 1, { authorize: (_call, args) => fail(args[0]) })
  site.node.register('nested', () => site.node.call('fra'))
  site.node.usePublish({
    before: ({ text, topic }) => (topic === 'news' ? fail(JSON.parse(text).payload) : undefined),
  })
  other.register('far', fail)
  other.register('parts', async function* (kind: string) {
    yield 1
    fail(kind)
  })
  await linked(site.node, other)
  await other.declareQueue('orders', { maxRetries: 0 })
  other.consume('orders', ({ payload }) => fail(payload), { onError() {} })
  const steps = { retries: 0 }
  await other.workflow('order', (run, kind) => run.step('pay', () => fail(kind), steps), {
    onError() {},
  }).ready
  return { ...site, other }
}

/** Returns what a user sees of the error on each way. */
async function seenOf(kind: string): Promise<[way: string, seen: string][]> {
  const { host, logIn, other } = await startShop()
  const ada = await logIn(ADA)
  const job = await other.submit('orders', kind, { user: ADA.id })
  const later = await other.submit('orders', '', { user: ADA.id, after: [job] })
  const run = ada.workflows.get(
    'order',
    (await other.workflows.start('order', kind, { user: ADA.id })).id,
  )
  const headers = { authorization: `Bearer ${tokenOf(ADA)}` }
  const textOf = (response: Response) => response.text()
  const ended = run.result().catch(() => {})
  const ways = {
    near: ada.call('near', kind),
    far: ada.call('far', kind),
    guarded: ada.call('guarded', kind),
    stream: Array.fromAsync(ada.stream('parts', kind)),
    followed: ada.callWith({ id: 'a' }, 'near', kind),
    topic: ada.publish('news', kind),
    job: ada.job('orders', job.id).result(),
    dependent: ada.job('orders', later.id).result(),
    output: collect(ada.job('orders', job.id).output()),
    run: run.result(),
    status: ended.then(() => run.status()),
    list: ended.then(() => listRuns(ada, { workflow: 'order' })),
    gateway: post(`http://${host}/api/far`, [kind], headers).then(textOf),
    events: fetch(`http://${host}/api/output/orders/${encodeURIComponent(job.id)}`, {
      headers,
    }).then(textOf),
  }
  return Promise.all(Object.entries(ways).map(async ([way, work]) => [way, await seenIn(work)]))
}

describe('a user', () => {
  const LEAK = /hunter2|\.ts:\d|ws:\/\//

  it.each(Object.keys(FOR_SERVERS))('gets a fixed sentence with the trace for %s', async (kind) => {
    const isHidden = (way: string, seen: string) =>
      // A publication has no trace.
      (way === 'topic' ? seen.includes('its log says why') : HIDDEN.test(seen)) &&
      !LEAK.test(seen) &&
      !seen.includes(WRITTEN)
    expect((await seenOf(kind)).filter(([way, seen]) => !isHidden(way, seen))).toEqual([])
  })

  it.each(Object.keys(FOR_USERS))('reads the message of %s', async (kind) => {
    const isShown = (seen: string) => seen.includes(WRITTEN) && !LEAK.test(seen)
    expect((await seenOf(kind)).filter(([, seen]) => !isShown(seen))).toEqual([])
  })

  it.each(['the body of an answer', 'refused arguments'])(
    'does not get %s from a call that the application has made',
    async (kind) => {
      const { logIn, node, other } = await startShop()
      const ada = await logIn(ADA)
      node.register('outer', (fun: string) => node.call(fun, kind))
      await other.declareQueue('calls', { maxRetries: 0 })
      other.consume('calls', ({ payload }) => other.call(String(payload), kind), { onError() {} })
      const quiet = { onError() {} }
      await other.workflow(
        'calling',
        (run, fun) => run.step('call', () => other.call(String(fun), kind), { retries: 0 }),
        quiet,
      ).ready
      for (const fun of ['near', 'far']) {
        const job = await other.submit('calls', fun, { user: ADA.id })
        const run = await other.workflows.start('calling', fun, { user: ADA.id })
        expect(await seenIn(node.call('outer', fun))).toContain(SECRET)
        for (const seen of await Promise.all([
          seenIn(ada.call('outer', fun)),
          seenIn(ada.job('calls', job.id).result()),
          seenIn(ada.workflows.get('calling', run.id).result()),
        ])) {
          expect(seen).not.toMatch(LEAK)
          expect(seen).toMatch(HIDDEN)
        }
      }
    },
  )

  it('finds no error in the topics of a request, and no reason of a cancellation', async () => {
    const { logIn, other } = await startShop()
    const ada = await logIn(ADA)
    const published: unknown[] = []
    await ada.subscribe('mpreg.rpc.request.a.error', ({ payload }) => void published.push(payload))
    await seenIn(ada.callWith({ id: 'a' }, 'near', 'an Error'))
    await until(() => published.length > 0)
    const job = await other.submit('orders', '', { user: ADA.id, delaySeconds: 60 })
    await job.cancel(SECRET)
    const cancelled = await seenIn(ada.job('orders', job.id).result())
    expect(cancelled).toContain('was cancelled')
    expect(JSON.stringify(published) + cancelled).not.toMatch(LEAK)
  })

  it('learns nothing from a nested call, and the application still does', async () => {
    const { logIn, node } = await startShop()
    const ada = await logIn(ADA)
    expect(await seenIn(ada.call('nested'))).not.toMatch(/fra|far/)
    expect(await seenIn(node.call('nested'))).toContain('fra')
    expect(await seenIn(node.call('far', 'an Error'))).toContain(SECRET)
    const job = await node.submit('orders', 'an Error')
    expect(await seenIn(job.result())).toContain(SECRET)
  })
})
