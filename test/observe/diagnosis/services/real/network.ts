/** The ports of all instances, their balancer, and the proxies of a case with a slow link. */
import { createPortAllocator } from '../../../../../src/core/transport/index.ts'
import { createDividedNetwork, type DividedNetwork } from '../../divided-network.ts'
import { allInstancesOf, type Case } from '../draw-case.ts'
import { type Instance, serviceNamed } from '../system.ts'
import { HOST } from './assignment.ts'
import { type Balanced, startBalancer } from './balancer.ts'
import { senderIn } from './fetch-route.ts'

interface Ports {
  readonly port: number
  readonly monitoringPort: number
  readonly httpPort: number
  /** Where other nodes reach the node. */
  readonly url: string
}

export interface RealNetwork extends Pick<DividedNetwork, 'delay'> {
  readonly balancers: Readonly<Record<string, string>>
  portsOf(instance: Instance): Ports
}

interface NetworkOptions {
  readonly folder: string
  readonly cleanup: AsyncDisposableStack
  serviceOf(pid: number): string | undefined
}

export async function openNetwork(
  played: Case,
  { cleanup, folder, serviceOf }: NetworkOptions,
): Promise<RealNetwork> {
  const allocator = createPortAllocator()
  cleanup.defer(() => allocator.close())
  const proxies = createDividedNetwork(serviceOf)
  cleanup.defer(() => proxies.close())
  const link = played.steps.find((step) => step.do === 'delayLink')
  const isOverHttp = link && serviceNamed(played.system, link.to).transport === 'http'
  const instances = allInstancesOf(played)

  const ports = new Map<string, Ports>()
  for (const { name, service } of instances) {
    const [port = 0, monitoringPort = 0, httpPort = 0] = await allocator.allocateMany(3, 'testing')
    // Either node may dial the other.
    const isProxied = !isOverHttp && [link?.from, link?.to].includes(service)
    const url = `ws://${HOST}:${isProxied ? await proxies.wayTo(port, service) : port}`
    ports.set(name, { port, monitoringPort, httpPort, url })
  }
  const portsOf = ({ name }: Instance): Ports => ports.get(name) as Ports

  const balancers: Record<string, string> = {}
  const balanced: Balanced[] = []
  for (const { name } of played.system.services.filter((one) => one.transport === 'http')) {
    const [port = 0] = await allocator.allocateMany(1, 'testing')
    const own = instances.filter(({ service }) => service === name)
    balanced.push({ port, upstreams: own.map((one) => portsOf(one).httpPort) })
    const reached = link?.to === name ? await proxies.wayTo(port, name, senderIn) : port
    balancers[name] = `http://${HOST}:${reached}`
  }
  if (balanced.length > 0) cleanup.defer(await startBalancer(folder, balanced))
  return { balancers, portsOf, delay: proxies.delay }
}
