/** A node of release 0.3.0 knows no users. It must never run or relay a user's call. */
import { describe, expect, it, onTestFinished } from 'vitest'
import type * as Mpreg from '../../../src/index.ts'
import { createNode } from '../../../src/index.ts'
import { QUIET } from '../../node/web/web-world.ts'
import { buildRelease } from '../../releases/releases.ts'
import { describePrivacy } from './privacy-matrix.ts'
import { linked, PEER_TOKENS, startSite, until } from './users-world.ts'

const released: typeof Mpreg = await import(buildRelease('0.3.0').module('index.js'))

describePrivacy('beside a node of 0.3.0', async () => {
  const settings = { ...QUIET, ...PEER_TOKENS }
  const old = await released.createNode(settings)
  // A call that ran here would reveal every secret.
  for (const name of ['app.secret', 'app.parts'])
    old.register(name, (owner) => `secret of ${owner}`)
  await old.start()
  const peers = [old.url]
  const worker = await createNode({ ...settings, peers, enableDefaultQueue: true })
  await worker.start()
  const entry = await createNode({
    ...settings,
    peers: [old.url, worker.url],
    enableDefaultCache: true,
  })
  await entry.start()
  await linked(entry, worker, old)
  const stop = () => Promise.all([entry.stop(), worker.stop(), old.stop()])
  return { entry, worker, publisher: old, stop }
})

describe.each([
  ['with tokens', PEER_TOKENS],
  ['without credentials', {}],
])('a node of 0.3.0 %s', (_how, credentials) => {
  it('runs no call of a user, and still serves the application', async () => {
    const old = await released.createNode({ ...QUIET, ...credentials })
    onTestFinished(() => old.stop())
    let calls = 0
    old.register('only.old', () => ++calls)
    await old.start()
    const { logIn, node } = await startSite({}, { ...credentials, peers: [old.url] })
    await until(() => node.call('only.old').catch(() => false))
    const client = await logIn({ id: 'ada', call: ['*'] })
    await expect(client.call('only.old')).rejects.toThrow('a node of an older release')
    expect(calls).toBe(1)
  })
})

describe("a browser's client", () => {
  it('reaches a node of 0.3.0, with the token of a function only if it may go in the URL', async () => {
    const { connect } = await import('../../../src/client.ts')
    const old = await released.createNode({ ...QUIET, authTokens: { pages: 'public' } })
    onTestFinished(() => old.stop())
    await old.start()
    const { url } = old
    await expect(connect({ url, authToken: () => 'public' })).rejects.toThrow('connection failed')
    for (const options of [
      { authToken: 'public' },
      { authToken: () => 'public', tokenInUrl: true },
    ]) {
      const client = await connect({ url, ...options })
      expect(await client.call('echo', 1)).toBe(1)
      await client.close()
    }
  })
})
