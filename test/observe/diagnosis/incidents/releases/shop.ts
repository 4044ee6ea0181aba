/** The application whose releases are checked. Each release replaces some parts of its code. */
import { createServer } from 'node:http'
import type { Node } from '../../../../../src/node/app/index.ts'
import { ask } from '../applications/parts.ts'
import { isNew, onReplicas } from '../causes/replicas.ts'
import { work } from '../harness/parts.ts'
import type { NodePlan, ProgramPlan, Role, Scenario } from '../harness/scenario.ts'

export interface Release extends Scenario {
  readonly isBad: boolean
  /** When the surroundings change: a while before the rollout, or after its first new replica. */
  readonly faultBegins: 'before' | 'during'
  readonly waitSeconds: number
}

export interface ShopCode {
  /** The name of the function that `checkout` calls. */
  readonly priceFunction: string
  price(no: number): Promise<unknown>
  /** What `checkout` does after it has the price. */
  confirm(node: Node, no: number): Promise<unknown>
  /** It is undefined if the release has no consumer. */
  readonly mail: ((no: number) => Promise<unknown>) | undefined
  /** It is undefined if the release lacks the function. */
  readonly search: ((no: number) => Promise<unknown>) | undefined
  pack(no: number): Promise<unknown>
  beforeStart(): Promise<unknown>
  started(node: Node): unknown
}

interface ReleasePlan extends Partial<Pick<Release, 'faultBegins' | 'waitSeconds'>> {
  readonly code?: Partial<ShopCode>
  /** Returns the status with which the tax service answers, once the fault has begun. */
  tax?(): Promise<number>
  /** The traffic is multiplied by this once the fault has begun. */
  readonly trafficFactor?: number
}

const USUAL: ShopCode = {
  priceFunction: 'price',
  price: () => work(30),
  async confirm(node, no) {
    await node.send('mails', no)
    await node.publish('orders.placed', no)
  },
  mail: () => work(40),
  search: () => work(60),
  pack: () => work(50),
  beforeStart: async () => {},
  started: () => {},
}

export function release(name: string, file: string, isBad: boolean, plan: ReleasePlan): Release {
  const { faultBegins = 'before', waitSeconds = 300 } = plan
  return {
    ...{ name, file, isBad, faultBegins, waitSeconds },
    ...onReplicas(replica((role) => (isNew(role) ? { ...USUAL, ...plan.code } : USUAL))),
    programs: { 'shop-web': surroundings(plan) },
  }
}

function replica(codeOf: (role: Role) => ShopCode): NodePlan {
  return {
    isSupervised: true,
    queues: { mails: {} },
    async settingsOf(role) {
      await codeOf(role).beforeStart()
      return {}
    },
    setUp(node, role) {
      const { confirm, pack, price, priceFunction, search } = codeOf(role)
      node.register(priceFunction, price)
      node.register('checkout', async (no: number) => {
        await node.call(priceFunction, no)
        await ask(role.httpPort)
        await confirm(node, no)
      })
      if (search !== undefined) node.register('search', search)
      node.workflow('fulfil', async (run, no: number) => {
        await run.step('pack', () => pack(no))
      })
    },
    started(node, role) {
      const { mail, started } = codeOf(role)
      node.subscribe('orders.placed', () => {})
      if (mail !== undefined)
        node.consume('mails', ({ payload }) => mail(payload as number), { concurrency: 4 })
      started(node)
    },
  }
}

/** The users and the tax service share one process, which keeps the load of a scenario low. */
function surroundings({ tax, trafficFactor = 1 }: ReleasePlan): ProgramPlan {
  return {
    async run(role) {
      createServer(async (_, response) => {
        await work(10)
        response.writeHead(role.isFaulty() && tax !== undefined ? await tax() : 200).end()
      }).listen(role.httpPort, '127.0.0.1')
      const client = await role.connectCluster()
      const visit = (factor: number): void => {
        role.repeat('checkout', factor, (no) => client.call('checkout', no))
        role.repeat('search', 2 * factor, (no) => client.call('search', no))
        role.repeat('fulfil', 0.4 * factor, (no) => client.workflows.start('fulfil', no))
      }
      visit(1)
      if (trafficFactor > 1) role.onFault(() => visit(trafficFactor - 1))
    },
  }
}
