/** Tests whom the network of a replica admits, on real sockets and with a registry in memory. */

import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { anonymousRule } from '../../../src/cluster/authorization/index.ts'
import { dialFailure } from '../../../src/cluster/fabric/dialing/failure-code.ts'
import { Challenge } from '../../../src/cluster/replicas/challenge.ts'
import { ReplicaNetwork } from '../../../src/cluster/replicas/replica-network.ts'
import { createRealEnv, createVirtualEnv, silentLog } from '../../../src/core/base/index.ts'
import { resolveSettings, type SettingsInput } from '../../../src/core/settings/index.ts'
import type { RegisteredReplica } from '../../../src/core/storage/index.ts'
import {
  type AccessOptions,
  type Connection,
  createAccess,
  createSocketNetwork,
  type Network,
} from '../../../src/core/transport/index.ts'

const env = createRealEnv({ log: silentLog })
const sockets = createSocketNetwork({ env })

async function listen(network: Network, accept: (one: Connection) => void, options = {}) {
  const access = createAccess(env, options)
  const listener = await network.listen(
    { protocol: 'ws', host: '127.0.0.1', port: 0, access },
    accept,
  )
  onTestFinished(() => listener.close())
  return listener.url
}

async function startReplica(
  registry: RegisteredReplica[],
  input: SettingsInput = {},
  network = sockets,
) {
  const challenge = new Challenge(env, 'shop')
  const accepted = Promise.withResolvers<{ role: unknown; text: string }>()
  const refused = Promise.withResolvers<string>()
  const guarded = new ReplicaNetwork({
    network,
    settings: resolveSettings(input).settings,
    registry: { find: async (isMeant) => registry.find(isMeant) },
    challenge,
    onRefused: ({ reason }) => refused.resolve(reason),
  })
  const url = await listen(guarded, (connection) =>
    onMessage(connection, (text) => accepted.resolve({ role: connection.identity.role, text })),
  )
  const { id, publicKey } = challenge
  const state = { isLive: true, hasEnded: false, isMeasured: false }
  const entry = { id, publicKey, urls: [url], owner: id, name: '', ...state }
  registry.push(entry)
  return { url, entry, network: guarded, accepted: accepted.promise, refused: refused.promise }
}

function onMessage(connection: Connection, message: (text: string) => void): void {
  connection.attach({ message, malformed() {}, close() {} })
}

describe('the challenge', () => {
  it('links two registered replicas as nodes, and loses no message', async () => {
    const registry: RegisteredReplica[] = []
    const [ada, bob] = [await startReplica(registry), await startReplica(registry)]
    ;(await ada.network.dial(bob.url)).send('first')
    expect(await bob.accepted).toEqual({ role: 'node', text: 'first' })
  })

  it('refuses a replica of another database', async () => {
    const bob = await startReplica([])
    const ada = await startReplica([bob.entry])
    await expect(ada.network.dial(bob.url)).rejects.toThrow(/401|not registered/)
    expect(await bob.refused).toMatch(/not registered/)
  })

  it('refuses a dialler that does not hold the registered key', async () => {
    const registry: RegisteredReplica[] = []
    const [ada, bob] = [await startReplica(registry), await startReplica(registry)]
    ada.entry.publicKey = new Challenge(env, 'shop').publicKey
    await ada.network.dial(bob.url)
    expect(await bob.refused).toMatch(/has not answered its challenge/)
  })

  it('does not take a dialler that is too slow for one with a wrong key', async () => {
    const virtual = createVirtualEnv({ seed: 1 })
    const [close, done] = [vi.fn(), vi.fn()]
    const silent = { attach() {}, send: () => true, close } as never
    new Challenge(virtual, 'shop').answer(silent, { id: 'a', nonce: 'b', publicKey: 'c' }, done)
    await virtual.advance(5_000)
    expect([close.mock.calls.length, done.mock.calls.length]).toEqual([1, 0])
  })

  it('refuses a listener that does not hold the registered key', async () => {
    const registry: RegisteredReplica[] = []
    const [ada, bob] = [await startReplica(registry), await startReplica(registry)]
    bob.entry.publicKey = 'damaged'
    await expect(ada.network.dial(bob.url)).rejects.toThrow(/has not proved/)
    expect(await bob.refused).toContain('cluster_id')
  })

  it('refuses a replica that answers at the address of another', async () => {
    const registry: RegisteredReplica[] = []
    const [ada, bob] = [await startReplica(registry), await startReplica(registry)]
    const dead = await startReplica(registry)
    dead.entry.urls = [bob.url]
    bob.entry.urls = ['ws://127.0.0.1:1']
    await expect(ada.network.dial(bob.url)).rejects.toThrow(/has not proved/)
  })

  it('refuses the proof of an earlier connection', async () => {
    const registry: RegisteredReplica[] = []
    const recorded: { authToken?: string | undefined; proof?: string } = {}
    const recording = Object.assign(Object.create(sockets), {
      listen: sockets.listen.bind(sockets),
      async dial(...[url, options]: Parameters<Network['dial']>) {
        const connection = await sockets.dial(url, options)
        const send = connection.send.bind(connection)
        recorded.authToken = options?.authToken
        connection.send = (text) => {
          recorded.proof = text
          return send(text)
        }
        return connection
      },
    })
    const [ada, bob] = [await startReplica(registry, {}, recording), await startReplica(registry)]
    await ada.network.dial(bob.url)
    const again = await sockets.dial(bob.url, { authToken: recorded.authToken })
    onMessage(again, () => again.send(recorded.proof as string))
    expect(await bob.refused).toMatch(/has not answered its challenge/)
  })

  it('is skipped for other nodes only if this node has a credential for them', async () => {
    const url = await listen(sockets, (connection) => onMessage(connection, () => {}))
    const [ada, bob] = [await startReplica([]), await startReplica([], { peerAuthToken: 'secret' })]
    await expect(ada.network.dial(url)).rejects.toThrow(/no replica has registered/)
    expect(await ada.network.dial(url).catch(dialFailure)).toEqual({ code: 'no_credential' })
    const connection = await bob.network.dial(url)
    onMessage(connection, () => {})
    expect(connection.isOpen).toBe(true)
  })
})

describe('a client of a replica', () => {
  async function check(remoteAddress: string, headers = {}, options: AccessOptions = {}) {
    const network = { listen: vi.fn<Network['listen']>(), dial: vi.fn() }
    const { settings } = resolveSettings({ databaseUrl: 'postgres://localhost/shop' })
    const access = createAccess(env, { ...options, anonymous: anonymousRule(settings, 'own') })
    const challenge = new Challenge(env, 'shop')
    const registry = { find: async () => undefined }
    await new ReplicaNetwork({ network, settings, registry, challenge, onRefused() {} }).listen(
      { protocol: 'ws', host: '127.0.0.1', port: 0, access },
      () => {},
    )
    return network.listen.mock.lastCall?.[0].access?.check({ remoteAddress, headers, path: '/' })
  }

  it.each(['127.0.0.1', '::1', '::ffff:127.0.0.1'])('needs no credential at %s', async (from) => {
    expect(await check(from)).toEqual({ method: 'none', role: 'client' })
  })

  it('needs a credential on another host, behind a sidecar, and behind a proxy', async () => {
    expect(await check('10.0.0.8')).toMatchObject({ status: 401 })
    expect(await check('127.0.0.6')).toMatchObject({ status: 401 })
    expect(await check('127.0.0.1', { 'x-forwarded-for': '10.0.0.8' })).toMatchObject({
      status: 401,
    })
  })

  it('cannot join as a node with its token', async () => {
    const headers = { authorization: 'Bearer secret' }
    expect(await check('10.0.0.8', headers, { tokens: { shop: 'secret' } })).toEqual({
      ...{ method: 'bearer', name: 'shop', role: 'client' },
    })
  })
})
