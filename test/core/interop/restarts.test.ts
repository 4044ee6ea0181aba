/**
 * Tests a node that stops and restarts next to a Python node, which sends it calls before
 * identifying itself.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv, type VirtualEnv } from '../../../src/core/base/index.ts'
import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'
import { createMemoryNetwork } from '../../support/memory-network.ts'
import { type Json, ScriptedPeer } from './scripted-peer.ts'

const NODE_URL = 'ws://127.0.0.1:21050'

function setUp(settings: SettingsInput = {}) {
  const env = createVirtualEnv({ seed: 3, startWall: 1_795_490_050 })
  const network = createMemoryNetwork({ env, delayMs: 1 })
  const peer = new ScriptedPeer({ env, network, port: 21040 })

  async function start(): Promise<Node> {
    const node = await createNode(
      {
        port: 21050,
        clusterId: 'p2p',
        gossipInterval: 0.5,
        monitoringEnabled: false,
        logLevel: 'CRITICAL',
        peers: [peer.url],
        ...settings,
      },
      { env, network },
    )
    node.register('whoami', () => node.instanceId)
    await settled(env, node.start())
    return node
  }

  onTestFinished(() => settled(env, peer.stop()))
  return { env, network, peer, start, stop: (node: Node) => settled(env, node.stop()) }
}

async function settled<T>(env: VirtualEnv, promise: Promise<T>, withinMs = 10_000): Promise<T> {
  let isSettled = false
  void promise.finally(() => {
    isSettled = true
  })
  if (!(await env.runUntil(() => isSettled, withinMs)))
    throw new Error(`nothing came within ${withinMs} ms`)
  return promise
}

describe('a call that arrives before any STATUS', () => {
  it('is answered within a second if the calling node is already linked', async () => {
    const { env, peer, start, stop } = setUp()
    await peer.listen()
    const node = await start()
    await env.advance(1_000)
    expect(await settled(env, peer.call(node.url, 'whoami'), 1_000)).toMatchObject({
      success: true,
      result: node.instanceId,
    })
    await stop(node)
  })

  it('is not lost in ten consecutive restarts, however soon it arrives after each', async () => {
    const { env, peer, start, stop } = setUp()
    await peer.listen()
    for (let restart = 0; restart < 10; restart++) {
      const node = await start()
      await env.advance(restart * 3)
      const answer = await settled(env, peer.call(NODE_URL, 'whoami'), 1_000)
      expect(answer, `restart ${restart}`).toMatchObject({ success: true, result: node.instanceId })
      await stop(node)
    }
  })

  it('is refused at once, with an answer, if its sender cannot be identified', async () => {
    const { env, peer, start, stop } = setUp({ peers: [] })
    const node = await start()
    const answer = await settled(env, peer.call(node.url, 'whoami'), 50)
    expect(answer).toMatchObject({
      success: false,
      error: { error: 'fabric_forward_failed', command: 'whoami', refused_by: node.url },
    })
    expect((answer.error as Json).reason).toContain('no STATUS came before the call')
    await stop(node)
  })

  it('is refused within a second if the calling node cannot be linked', async () => {
    const { env, peer, start, stop } = setUp()
    // The peer does not listen for connections.
    const node = await start()
    expect(await settled(env, peer.call(node.url, 'whoami'), 1_000)).toMatchObject({
      success: false,
    })
    await stop(node)
  })
})

it('a publication that arrives before any STATUS is delivered once the sender has identified itself', async () => {
  const { env, peer, start, stop } = setUp({ peers: [] })
  const node = await start()
  const got: string[] = []
  node.subscribe(['p2p.#'], ({ topic }) => void got.push(topic))
  await peer.dial(node.url)
  peer.say(peer.recorded('pubsub-broadcast'))
  await env.advance(1_000)
  expect(got).toEqual([])
  peer.say(peer.status())
  await env.advance(100)
  expect(got).toHaveLength(1)
  await stop(node)
})
