/** What a node makes of catalog entries that reach it through a Python node. */
import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/node/app/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { startBesidePeer } from './beside-peer.ts'
import { type Json, ScriptedPeer } from './scripted-peer.ts'

/** The peer's recorded snapshot with another delta, as a new message. */
function withDelta(frame: Json, id: string, change: (delta: Json) => Json): Json {
  const message = frame.payload as Json
  const payload = { ...change(message.payload as Json), update_id: id }
  return { ...frame, payload: { ...message, message_id: id, payload } }
}

it('a node behind a Python node can be called again once it is announced after its goodbye', async () => {
  const { env, network, node, peer } = await startBesidePeer(
    {
      clusterId: 'near',
      peers: ['ws://127.0.0.1:21040'],
      goodbyeReconnectGraceSeconds: 20,
      federationConfig: {
        federationMode: 'explicit_bridging',
        allowedForeignClusterIds: ['middle', 'far'],
      },
    },
    { clusterId: 'middle' },
  )
  const far = new ScriptedPeer({ env, network, port: 21060, clusterId: 'far', alive: false })
  const moved = (entry: Json) => ({ ...entry, cluster_id: 'far', node_id: far.url })
  async function verdictAfterAnnouncement(id: string): Promise<string> {
    const frame = withDelta(peer.recorded('catalog-snapshot-functions', node.url), id, (delta) => {
      const [{ rpc_summary: _summary, spec_digest: _digest, ...first } = {}] =
        delta.functions as Json[]
      const identity = { name: 'far.price', function_id: 'far.price', version: '1.0.0' }
      const nodes = (delta.nodes as Json[]).map(moved)
      return { ...delta, cluster_id: 'far', functions: [{ ...moved(first), identity }], nodes }
    })
    peer.say(frame, 'accepted')
    await env.advance(1_000)
    return node.explain.function('far.price').verdict
  }
  await env.advance(1_000)
  const callable = await verdictAfterAnnouncement('first')
  expect(node.explain.function('far.price').candidates).toHaveLength(1)

  await far.dial(node.url)
  far.say(far.recorded('goodbye', node.url))
  await env.advance(1_000)
  await far.stop()
  expect(await verdictAfterAnnouncement('within the grace period')).not.toBe(callable)
  await env.advance(30_000)
  expect(node.explainPeer(far.url).membership).toMatchObject({ state: 'left' })
  expect(await verdictAfterAnnouncement('after the restart')).toBe(callable)
})

it.each(['for the cluster', 'on one node'])(
  'a Python queue does not take the messages of one of its name that was made %s',
  async (made) => {
    const settings = { clusterId: 'p2p', enableDefaultQueue: true, gossipInterval: 0.5 }
    const { env, network, node: keeper, peer } = await startBesidePeer(settings)
    if (made === 'on one node') await addQueue(keeper, 'bills')
    else await Promise.all([keeper.call('queue_create', 'bills'), env.advance(1_000)])
    const sender = await createNode(
      {
        ...settings,
        port: 21070,
        peers: [keeper.url],
        monitoringEnabled: false,
        logLevel: 'CRITICAL',
      },
      { env, network },
    )
    const starting = sender.start()
    await env.advance(1_000)
    await starting
    onTestFinished(async () => void (await Promise.all([sender.stop(), env.advance(5_000)])))
    await peer.dial(sender.url)
    peer.say(peer.status())
    await env.advance(3_000)

    // The Python node has the lower URL, which decides between queues that are otherwise equal.
    const queue = { cluster_id: 'p2p', queue_name: 'bills', node_id: peer.url, ttl_seconds: 30 }
    const queues = [{ ...queue, advertised_at: env.clock.wall() }]
    const snapshot = peer.recorded('catalog-snapshot-functions', sender.url)
    peer.say(withDelta(snapshot, 'queue', (delta) => ({ ...delta, queues })))
    await env.advance(1_000)
    expect(sender.queues?.discover('bills')).toHaveLength(2)

    const sent = sender.call('queue_send', 'bills', 1)
    await env.advance(2_000)
    expect(keeper.queues?.get('bills')?.statistics().current_queue_size).toBe(1)
    expect(await sent).toMatchObject({ success: true })
  },
)

it('the facts for the doctor say which linked node is a Python node', async () => {
  const { env, node } = await startBesidePeer({ peers: ['ws://127.0.0.1:21040'] })
  await env.advance(1_000)
  expect(node.diagnosis().peers).toMatchObject([{ link: { is_python: true } }])
})
