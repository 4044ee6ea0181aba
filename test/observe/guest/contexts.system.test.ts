/**
 * An application keeps the user of each request in an `AsyncLocalStorage`. Whatever the requests
 * do, no work sees another user than its own.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import * as fc from 'fast-check'
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode, type SettingsInput } from '../../../src/index.ts'
import { connect as connectDatabase } from '../../../src/postgres.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { sampled } from '../../support/sampled.ts'

const PATIENCE = { timeout: 60_000 }
const user = new AsyncLocalStorage<string>()
type Sighting = readonly [work: string, owner: string, seen: string | undefined]
type Owned = { readonly payload: unknown }

const strangers = (seen: readonly Sighting[]) =>
  seen.filter(([, owner, found]) => found !== undefined && found !== owner)

async function startNode(settings: SettingsInput = {}) {
  const node = await createNode({
    port: 0,
    logLevel: 'CRITICAL',
    gossipInterval: 0.25,
    ...settings,
  })
  await node.start()
  onTestFinished(() => node.stop())
  return node
}

/** Defines work of each kind. Each also enters its user, as some SDKs do. */
async function defineWork() {
  const seen: Sighting[] = []
  const note = (work: string, owner: unknown) => {
    seen.push([work, String(owner), user.getStore()])
    if (work !== 'local call') user.enterWith(String(owner))
  }
  const near = await startNode()
  const far = await startNode({ peers: [near.url] })
  near.register('near', (owner) => note('local call', owner))
  far.register('far', (owner) => note('remote call', owner))
  far.subscribe('news', ({ payload }) => note('subscriber', payload))
  for (const queue of ['mails', 'rows', 'broken']) await near.declareQueue(queue, { maxRetries: 0 })
  near.consume('mails', ({ payload }: Owned) => note('job', payload), { concurrency: 8 })
  near.consumeBatch('rows', ([row]) => note('batch', row?.payload), { size: 1 })
  near.consume('broken', () => Promise.reject(new Error('broken')), {
    onError: (_, message) => user.enterWith(String(message?.payload)),
    onFailed: ({ payload }) => note('onFailed', payload),
  })
  await near.workflow('import', async (run, owner: string) => {
    await run.step('read', () => sleep(1).then(() => note('step', owner)))
  }).ready
  const client = await connect({ url: near.url })
  onTestFinished(() => client.close())
  await client.subscribe('views', ({ payload }) => note('client subscriber', payload))
  // Both publications and calls must have found the other node.
  const probe = vi.fn()
  far.subscribe('probe', probe)
  await vi.waitUntil(() => near.publish('probe', 1) >= 0 && probe.mock.calls.length > 0, PATIENCE)
  await vi.waitFor(() => near.call('far', 'nobody'), PATIENCE)
  const requests = [
    (name: string) => near.call('near', name),
    (name: string) => near.call('far', name),
    (name: string) => client.call('far', name),
    (name: string) => near.publish('news', name),
    (name: string) => near.publish('views', name),
    (name: string) => near.send('mails', name),
    (name: string) => client.submit('mails', name),
    (name: string) => near.send('rows', name),
    (name: string) => near.submit('broken', name),
    (name: string) => near.workflows.start('import', name),
  ]
  return { requests, seen }
}

describe('the requests of many users', { timeout: 120_000 }, () => {
  it('lend their context to no other work, even if the first of them has started it', async () => {
    const { requests, seen } = await user.run('the first user', defineWork)
    const kinds = fc.array(fc.nat(requests.length - 1), { minLength: 2, maxLength: 12 })
    const property = fc.property(kinds, async (chosen) => {
      seen.length = 0
      const made = chosen.map((kind, index) =>
        user.run(`user ${index}`, () => requests[kind]?.(`user ${index}`)),
      )
      await Promise.all(made)
      await vi.waitUntil(() => seen.length === chosen.length, { ...PATIENCE, interval: 5 })
      expect(strangers(seen)).toEqual([])
    })
    const examples: [number[]][] = [[[...requests.keys()].flatMap((kind) => [kind, kind, kind])]]
    await fc.assert(property, { numRuns: sampled(15), examples, endOnFailure: true })
  })

  it('lend it to no watcher of the presence that they change', async () => {
    const node = await startNode()
    const seen: unknown[] = []
    await node.watchPresence('room', ({ type }) => type === 'join' && seen.push(user.getStore()))
    user.run('ada', () => node.subscribe('room', () => {}, { presence: { name: 'Ada' } }))
    await vi.waitFor(() => expect(seen).toEqual([undefined]), PATIENCE)
  })
})

describe.runIf(isPostgresNeeded)('a call of work', { timeout: 120_000 }, () => {
  let databaseUrl: string
  beforeAll(async () => {
    const server = await createPostgresServer()
    await server.start()
    databaseUrl = server.url
    return () => server.dispose()
  }, 120_000)

  async function openWorker() {
    const worker = await connectDatabase({ databaseUrl })
    onTestFinished(() => worker.close())
    return worker
  }

  it('shows its request to no run, nor does a request that defines work', async () => {
    const worker = await openWorker()
    const seen: Sighting[] = []
    const began = Promise.withResolvers<void>()
    const note = (owner: unknown) => void seen.push(['work', String(owner), user.getStore()])
    const ofAda = user.run('ada', async () => {
      worker.workflow('import', (run, owner: string) =>
        run.step('save', async () => {
          began.resolve()
          note(owner)
          await vi.waitUntil(() => seen.length === 3, PATIENCE)
        }),
      )
      await worker.workflows.start('import', 'ada')
      await worker.work({ forMs: 90_000 })
    })
    await began.promise
    await user.run('bob', async () => {
      await worker.declareQueue('late')
      await worker.submit('late', 'cy')
      worker.consume('late', ({ payload }: Owned) => note(payload))
      await worker.workflows.start('import', 'bob')
      await worker.work({ forMs: 90_000 })
    })
    await ofAda
    expect(seen.map(([, , found]) => found)).toEqual([undefined, undefined, undefined])
  })

  it("gives steps Vercel's token and services, but nothing else of the request", async () => {
    const requests = new AsyncLocalStorage<object>()
    const get = () => requests.getStore()
    const host = { get }
    vi.stubGlobal(Symbol.for('@vercel/request-context'), host)
    onTestFinished(() => void vi.unstubAllGlobals())
    const worker = await openWorker()
    const found: unknown[] = []
    worker.workflow('ask', (run) => run.step('model', () => void found.push(host.get())))
    const waitUntil = () => {}
    for (const token of ['first', 'second']) {
      const headers = { 'x-vercel-oidc-token': token, cookie: 'session=ada' }
      const request = { headers, waitUntil, url: '/orders/ada' }
      await requests.run(request, async () => {
        await worker.workflows.start('ask', null)
        const working = worker.work({ forMs: 90_000 })
        expect(host.get()).toBe(request)
        await working
      })
      expect(found.pop()).toEqual({ headers: { 'x-vercel-oidc-token': token }, waitUntil })
    }
    expect(host.get).toBe(get)
  })
})
