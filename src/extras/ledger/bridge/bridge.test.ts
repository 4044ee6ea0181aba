import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { createQueueBridge } from './bridge.ts'

const hub = (hub_id: string, tier: 'local' | 'regional' | 'global', region: string) => ({
  hub_id,
  tier,
  region,
})
const message = { sender_id: 'anna', recipient_id: 'kasse', processing_fee: 10 }

describe('a bridge between queues', () => {
  it('sends within a region, and to another region only if both have a coordinator', async () => {
    const bridge = createQueueBridge(createVirtualEnv({ seed: 1 }))
    await bridge.integrate(hub('quay', 'local', 'eu'))
    await bridge.integrate(hub('port', 'regional', 'eu'))
    expect(await bridge.send('quay', message, 'port')).toBe(true)
    await bridge.integrate(hub('dock', 'local', 'us'))
    const refusal = { code: 'refused_by_ledger_queue' }
    await expect(bridge.send('quay', message, 'dock')).rejects.toMatchObject(refusal)
    await expect(bridge.send('quay', message, 'nowhere')).rejects.toMatchObject(refusal)
    await expect(bridge.send('nowhere', message, 'quay')).rejects.toMatchObject(refusal)
    expect(bridge.status()).toMatchObject({
      total_hubs: 3,
      local_hubs: 2,
      regional_hubs: 1,
      global_hubs: 0,
      total_messages_processed: 1,
      hub_metrics: { quay: { messages_routed: 1, messages_failed: 2, queue_depth: 1 } },
    })
  })

  it('hands messages to its carrier, together with their route', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const ways: (readonly string[])[] = []
    const bridge = createQueueBridge(env, {
      deliver: async (_message, { hub_path: path }) => {
        ways.push(path)
        await env.advance(20)
      },
    })
    for (const one of [
      hub('quay', 'local', 'eu'),
      hub('port', 'regional', 'eu'),
      hub('dock', 'regional', 'us'),
      hub('world', 'global', 'x'),
    ])
      await bridge.integrate(one)
    expect(await bridge.send('quay', message, 'dock')).toBe(true)
    expect(ways).toEqual([['quay', 'port', 'world', 'dock']])
    expect(bridge.status()).toMatchObject({
      cross_region_performance: {
        eu_us: { messages_delivered: 1, average_hops: 3, average_latency_ms: 20 },
      },
      hub_metrics: { quay: { queue_depth: 0 }, port: { queue_depth: 0 } },
    })
  })

  it('does not keep a message that could not be carried, but tells the sender so that it can retry', async () => {
    const bridge = createQueueBridge(createVirtualEnv({ seed: 1 }), {
      deliver: () => Promise.reject(new Error('no ship')),
    })
    for (const id of ['quay', 'port']) await bridge.integrate(hub(id, 'regional', 'eu'))
    await expect(bridge.send('quay', message, 'port')).rejects.toThrow('no ship')
    expect(bridge.status().hub_metrics.quay).toMatchObject({ messages_failed: 1, queue_depth: 0 })
  })

  it('applies a globally approved policy to every queue', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const bridge = createQueueBridge(env)
    const queue = await bridge.integrate(hub('quay', 'local', 'eu'))
    await bridge.governance.addMember('anna', 1, 1000)
    const id = await bridge.proposeGlobalPolicy('anna', {
      name: 'Cheap',
      description: 'ways first',
    })
    await bridge.governance.vote('anna', id, 'for')
    await env.advance(8 * 86_400_000)
    await bridge.governance.finalize(id)
    await bridge.executeGlobalPolicy(id)
    await expect(bridge.executeGlobalPolicy(id)).rejects.toThrow('is already in force')
    const later = await bridge.integrate(hub('port', 'regional', 'eu'))
    expect(
      [queue, later].map(({ policies }) =>
        policies.active('routing').map(({ policy_name }) => policy_name),
      ),
    ).toEqual([['Cheap'], ['Cheap']])
  })
})
