/**
 * The fabric that tests query as an operator would. It has the nodes front and shop in cluster
 * alpha, and till in cluster beta.
 */
import { connect } from '../../../src/index.ts'
import { clusters, waitUntil } from '../../../src/testing.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'

const NAMES = ['front', 'shop', 'till'] as const
const TOKEN = 'shown-to-change'

export interface AskedFabric extends AsyncDisposable {
  /** The nodes, in the order front, shop, till. */
  readonly nodes: readonly MonitoredNode[]
  /** The URL of a node that joined the fabric and then left gracefully. */
  readonly visitor: string
  /** The environment variables that direct commands to the node front. */
  readonly env: Readonly<Record<string, string>>
}

export async function createAskedFabric(): Promise<AskedFabric> {
  const { seeds, settings } = clusters({ alpha: 2, beta: 1 })
  const nodes: MonitoredNode[] = []
  const close = async () => void (await Promise.all(nodes.map((node) => node.stop())))
  try {
    for (const [index, name] of NAMES.entries()) {
      const node = await startMonitored(
        {
          ...settings?.(index),
          name,
          port: 0,
          peers: seeds(index).map((seed) => nodes[seed]?.node.url ?? ''),
          monitoringToken: TOKEN,
          mgmtEnabled: true,
          enableDefaultQueue: true,
          enableDefaultCache: true,
          cacheCapacityMb: 8,
          enableProposals: true,
          // On a busy machine, a round trip within this process can take a second.
          recoverySlowRoundTripMs: 60_000,
          discoveryResolverMode: true,
          discoverySummaryExportEnabled: true,
          discoverySummaryExportIntervalSeconds: 0.5,
          fabricLinkStateMode: 'prefer',
          dnsGatewayEnabled: name === 'front',
          logLevel: 'INFO',
        },
        (own) => {
          if (name === 'till') own.register('orders.price', () => 4, { version: '1.0.0' })
        },
        // Discard the log output. The node still keeps its log lines for queries.
        { logSink: () => {} },
      )
      nodes.push(node)
    }
    const [front] = nodes as [MonitoredNode]
    const price = () => front.node.call('orders.price').catch(() => undefined)
    await waitUntil('front reaches till', async () => (await price()) === 4)
    await front.node.callWith(
      { kwargs: { name: 'feed', namespace: 'market', port: 9000, targets: ['127.0.0.1'] } },
      'dns_register',
    )
    const visitor = await startMonitored({
      ...settings?.(0),
      name: 'visitor',
      port: 0,
      peers: [front.node.url],
    })
    await waitUntil('front lists the visitor', () =>
      front.node.listPeers().some(({ url }) => url === visitor.node.url),
    )
    await visitor.stop()
    await waitUntil('all list one another', () =>
      nodes.every(({ node }) => node.listPeers().length === 2),
    )
    await failMessage(front.node.url)
    front.node.proposals?.propose('quota', 9, { timeoutSeconds: 3_600 })
    return {
      nodes,
      visitor: visitor.node.url,
      env: {
        MPREG_URL: front.node.url,
        MPREG_MONITORING_URL: front.url,
        MPREG_MONITORING_TOKEN: TOKEN,
      },
      [Symbol.asyncDispose]: close,
    }
  } catch (error) {
    await close()
    throw error
  }
}

/** Leaves a dead letter in the queue `orders`. */
async function failMessage(url: string): Promise<void> {
  await using client = await connect(url)
  await client.call('queue_create', 'orders', { max_retries: 0 })
  const consumer = await client.consume('orders', () => {
    throw new Error('no such article')
  })
  await client.send('orders', { article: 7 })
  await waitUntil('the message is dead', async () => {
    const letters = await client.call('queue_dead_letters', 'orders')
    return JSON.stringify(letters).includes('no such article')
  })
  await consumer.stop()
}
