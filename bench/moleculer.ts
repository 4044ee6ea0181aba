/**
 * Sets up Moleculer with its TCP transporter, the fastest one that needs no broker. All other
 * options keep their defaults.
 */
import { ServiceBroker } from 'moleculer'

export interface MoleculerInput {
  readonly nodeId: string
  readonly port: number
  /** The addresses of both nodes, each as `host:port/node id`. */
  readonly urls: readonly string[]
}

export function createBroker({ nodeId, port, urls }: MoleculerInput): ServiceBroker {
  return new ServiceBroker({
    nodeID: nodeId,
    logger: false,
    transporter: {
      type: 'TCP',
      options: { udpDiscovery: false, useHostname: false, port, urls: urls.join(',') },
    },
  })
}
