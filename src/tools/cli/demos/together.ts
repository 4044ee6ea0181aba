/** Demos that involve several nodes. */

import { memberAt } from '../../../core/base/index.ts'
import type { SettingsInput } from '../../../node/app/index.ts'
import type { Stage } from './stage.ts'

/** Shows that a client of one node can use the functions, topics and queues of another node. */
export async function showSharedSystems(stage: Stage): Promise<void> {
  const shop = await stage.node({ name: 'shop', enableDefaultQueue: true }, (node) =>
    node.register('price', () => 1.3),
  )
  const front = await stage.node({ name: 'front', peers: [shop.url] })
  const [atFront, atShop] = await Promise.all([stage.client(front), stage.client(shop)])
  const price = await stage.until(
    'the function known',
    () => atFront.call('price').catch(() => undefined),
    (found) => found !== undefined,
  )
  stage.shows('price() of shop, asked at front', price, 1.3)

  const heard: unknown[] = []
  await atFront.subscribe('prices.#', ({ payload }) => void heard.push(payload))
  // Publish until the subscription has reached the other node.
  await stage.until(
    'a message heard',
    async () => {
      await atShop.publish('prices.fig', 1.3)
      return heard.length
    },
    (count) => count > 0,
  )
  stage.shows('published at shop, received at front', heard[0], 1.3)

  await atShop.callWith({ kwargs: { queue_name: 'orders' } }, 'queue_create')
  const send = () =>
    atFront
      .callWith({ kwargs: { queue_name: 'orders', payload: 'fig' } }, 'queue_send')
      .catch(() => undefined)
  await stage.until('a message sent', send, (sent) => memberAt(sent, 'success') === true)
  const received = (await atShop.callWith(
    { kwargs: { queue_name: 'orders', subscriber_id: 'demo' } },
    'queue_receive',
  )) as unknown[]
  stage.shows('sent at front, received at shop', memberAt(received[0], 'payload'), 'fig')
}

/** Shows that cluster alpha reaches gamma through beta, and loses that route when beta stops. */
export async function showLostCluster(stage: Stage): Promise<void> {
  const settings = (clusterId: string, bridges: readonly string[]): SettingsInput => ({
    clusterId,
    federationConfig: {
      federationMode: 'explicit_bridging',
      explicitBridges: bridges.map((remoteClusterId) => ({ remoteClusterId })),
      allowedForeignClusterIds: ['alpha', 'beta', 'gamma'].filter((other) => other !== clusterId),
    },
  })
  const beta = await stage.node(settings('beta', ['alpha', 'gamma']))
  await stage.node({ ...settings('gamma', ['beta']), peers: [beta.url] }, (node) =>
    node.register('where', () => 'gamma'),
  )
  const alpha = await stage.node({ ...settings('alpha', ['beta']), peers: [beta.url] })
  const client = await stage.client(alpha)
  const where = () => client.call('where').catch(() => undefined)
  stage.shows(
    'where(), asked in alpha',
    await stage.until('a way to gamma', where, (answer) => answer !== undefined),
    'gamma',
  )
  await beta.stop()
  const lost = await stage.until('the way gone', where, (answer) => answer === undefined)
  stage.shows('where(), after beta has left', lost ?? 'refused', 'refused')
}
