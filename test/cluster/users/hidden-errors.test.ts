/** An error tells the application's users nothing about the server, on any way to their browser. */
import { expect, it } from 'vitest'
import { RpcError, type UserGrant } from '../../../src/index.ts'
import { collect } from '../../jobs/output/events.ts'
import { post } from '../../node/web/web-world.ts'
import { linked, PEER_TOKENS, startSite, tokenOf, until } from './users-world.ts'

const SECRET = 'connect ECONNREFUSED 10.0.0.7:5432'
const HIDDEN = 'the server could not do this'
const ADA: UserGrant = {
  id: 'ada',
  call: ['*'],
  jobs: ['*'],
  publish: ['news', 'mpreg.rpc.request.#'],
  subscribe: ['mpreg.rpc.request.#'],
}

const fail = (text: string): never => {
  throw new Error(text)
}
const seenIn = (work: Promise<unknown>): Promise<string> =>
  work.then(JSON.stringify, (error) => JSON.stringify([error.message, { ...error }, error.cause]))

async function startShop() {
  const settings = { ...PEER_TOKENS, rpcErrorDetailsStack: true }
  const gateway = { functions: ['near', 'far', 'busy'], outputs: ['orders'] }
  const site = await startSite({ gateway }, settings)
  const { node: other } = await startSite({}, { ...settings, peers: [site.node.url] })
  site.node.register('near', fail)
  site.node.register('nested', () => site.node.call('fra'))
  site.node.register('busy', (message: string) => {
    throw new RpcError({ code: 503, message })
  })
  site.node.usePublish({ before: ({ text }) => fail(JSON.parse(text).payload) })
  other.register('far', fail)
  await linked(site.node, other)
  await other.declareQueue('orders', { maxRetries: 0 })
  other.consume('orders', ({ payload }) => fail(String(payload)), { onError() {} })
  const steps = { retries: 0 }
  await other.workflow('order', (run, text) => run.step('pay', () => fail(String(text)), steps), {
    onError() {},
  }).ready
  return { ...site, other }
}

it.each([
  [SECRET, HIDDEN],
  ['sold out', 'sold out'],
])('a user who causes the error "%s" reads "%s"', async (text, shown) => {
  const { host, logIn, other } = await startShop()
  const ada = await logIn(ADA)
  const { id } = await other.submit('orders', text, { user: ADA.id })
  const run = await other.workflows.start('order', text, { user: ADA.id })
  const headers = { authorization: `Bearer ${tokenOf(ADA)}` }
  const published: unknown[] = []
  await ada.subscribe('mpreg.rpc.request.a.error', ({ payload }) => void published.push(payload))
  const textOf = (response: Response) => response.text()
  const ways = {
    near: ada.call('near', text),
    far: ada.call('far', text),
    followed: ada.callWith({ id: 'a' }, 'near', text),
    published: until(() => published.length > 0).then(() => published),
    topic: ada.publish('news', text),
    job: ada.job('orders', id).result(),
    output: collect(ada.job('orders', id).output()),
    run: ada.workflows.get('order', run.id).result(),
    gateway: post(`http://${host}/api/busy`, [text], headers).then(textOf),
    events: fetch(`http://${host}/api/output/orders/${encodeURIComponent(id)}`, { headers }).then(
      textOf,
    ),
  }
  const seen = await Promise.all(Object.values(ways).map(seenIn))
  const wrong = Object.keys(ways)
    .map((way, at) => `${way}: ${seen[at]}`)
    .filter((line) => !line.includes(shown) || /10\.0\.0\.7|\.ts:\d|ws:\/\//.test(line))
  expect(wrong).toEqual([])
})

it('a user learns nothing from a nested call, and the application still does', async () => {
  const { logIn, node } = await startShop()
  const ada = await logIn(ADA)
  expect(await seenIn(ada.call('nested'))).not.toMatch(/fra|far/)
  expect(await seenIn(node.call('nested'))).toContain('fra')
  expect(await seenIn(node.call('far', SECRET))).toContain(SECRET)
})
