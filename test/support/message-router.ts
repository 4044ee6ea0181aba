/** A node's message router for unit tests, with links that record the messages sent over them. */

import { MessageRouter, type MessageRouterDeps } from '../../src/cluster/fabric/index.ts'
import type { Env } from '../../src/core/base/index.ts'
import type { FabricMessage, FabricScan, OutboundFrame } from '../../src/core/wire/index.ts'

export interface TestRouterOptions
  extends Partial<Omit<MessageRouterDeps, 'env' | 'links' | 'place'>> {
  readonly env: Pick<Env, 'clock' | 'log'>
  readonly nodeId: string
  readonly clusterId: string
  isConnected(nodeId: string): boolean
  /** Whether a peer supports the `sync/1` extension. By default, every peer does. */
  readonly isVersioned?: (nodeId: string) => boolean
}

export interface SentMessage {
  readonly to: string
  readonly text: string
  readonly message: FabricMessage
}

export interface TestRouter {
  readonly router: MessageRouter
  readonly sent: SentMessage[]
  /**
   * Passes a message to a system as a node would, that is, only if the message is addressed to this
   * node.
   */
  deliver(
    receive: (from: string, message: FabricMessage, scan: FabricScan | undefined) => void,
    from: string,
    message: FabricMessage,
  ): void
}

export function createTestRouter({
  clusterId,
  env,
  isConnected,
  isVersioned,
  nodeId,
  ...more
}: TestRouterOptions): TestRouter {
  const sent: SentMessage[] = []
  const router = new MessageRouter({
    env,
    place: { nodeId, clusterId, hopsMax: 5 },
    links: {
      isConnected,
      has: (id) => isVersioned?.(id) !== false,
      send(to, frame) {
        if (!isConnected(to)) return false
        sent.push({
          to,
          text: frame.text,
          message: (frame as OutboundFrame<{ payload: FabricMessage }>).value.payload,
        })
        return true
      },
    },
    resolve: (url) => url,
    clusterOf: () => undefined,
    allowsCluster: () => true,
    nextHop: () => undefined,
    outOfHops() {},
    ...more,
  })
  return {
    router,
    sent,
    deliver(receive, from, message) {
      if (router.receive(from, message, undefined)) receive(from, message, undefined)
    },
  }
}
