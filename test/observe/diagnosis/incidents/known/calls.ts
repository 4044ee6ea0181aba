/** Incidents in which functions become slow or fail. */
import { ERROR_RATE_ALERT, FAILS, LATENCY_ALERT, SLOW } from '../harness/judge.ts'
import {
  caller,
  frontAndReplicas,
  GRACEFUL,
  NEW_RELEASE,
  REPLICAS,
  work,
} from '../harness/parts.ts'
import { failing, medianRose, someTook } from '../harness/provocation.ts'
import type { Incident, NodePlan } from '../harness/scenario.ts'

export const slowVersion: Incident = {
  name: 'slow-version',
  file: import.meta.url,
  settings: GRACEFUL,
  nodes: frontAndReplicas({
    setUp(node, { release }) {
      async function quote(item: number): Promise<number> {
        await work(release === NEW_RELEASE ? 450 : 8)
        return item % 100
      }
      node.register('price.quote', quote, { version: release })
    },
  }),
  programs: { storefront: caller('price.quote', 20) },
  inject: (stage) => stage.deploy(REPLICAS, { release: NEW_RELEASE }),
  provoked: someTook('price.quote', 350),
  truth: {
    headline: ['price.quote', SLOW],
    details: [NEW_RELEASE],
    symptoms: ['price.quote', LATENCY_ALERT],
  },
}

export const failingVersion: Incident = {
  name: 'failing-version',
  file: import.meta.url,
  settings: GRACEFUL,
  nodes: frontAndReplicas({
    setUp(node, { release }) {
      async function quote(item: number): Promise<number> {
        await work(8)
        if (release === NEW_RELEASE && item % 5 === 0)
          throw new TypeError("Cannot read properties of undefined (reading 'discount')")
        return item % 100
      }
      node.register('price.quote', quote, { version: release })
    },
  }),
  programs: { storefront: caller('price.quote', 20) },
  inject: (stage) => stage.deploy(REPLICAS, { release: NEW_RELEASE }),
  provoked: failing('price.quote', 0.03),
  truth: {
    headline: ['price.quote', FAILS],
    details: [NEW_RELEASE, /TypeError|Cannot read properties/],
    symptoms: ['price.quote', ERROR_RATE_ALERT],
  },
}

export const slowReplica: Incident = {
  name: 'slow-replica',
  file: import.meta.url,
  nodes: frontAndReplicas({
    setUp(node, role) {
      node.register('price.quote', async (item: number) => {
        await work(role.isFaulty() && role.name === 'api-2' ? 900 : 8)
        return item % 100
      })
    },
  }),
  programs: {
    // With these idle connections, routing by the number of clients prefers api-2.
    'back-office': {
      async run(role) {
        for (const node of ['api-1', 'api-1', 'api-3', 'api-3']) await role.connect(node)
      },
    },
    storefront: caller('price.quote', 20),
  },
  // The median need not rise, because routing may avoid the slow replica.
  provoked: someTook('price.quote', 700),
  truth: {
    headline: ['price.quote', 'api-2', SLOW],
    symptoms: ['price.quote', 'api-2', LATENCY_ALERT],
  },
}

function passingOn(fun: string, next: string): NodePlan {
  return {
    setUp(node) {
      node.register(fun, async (order: number) => {
        await work(3)
        return node.call(next, order)
      })
    },
  }
}

export const slowBottomOfChain: Incident = {
  name: 'slow-bottom-of-chain',
  file: import.meta.url,
  nodes: {
    'web-1': {},
    'api-1': passingOn('checkout', 'order.total'),
    'api-2': passingOn('order.total', 'tax.rate'),
    'api-3': {
      setUp(node, role) {
        node.register('tax.rate', async (order: number) => {
          await work(role.isFaulty() ? 2_500 : 8)
          return order % 20
        })
      },
    },
  },
  programs: { storefront: caller('checkout', 8) },
  provoked: medianRose('checkout', 2_000),
  truth: {
    headline: ['tax.rate', SLOW],
    symptoms: ['checkout', 'order.total', 'tax.rate', LATENCY_ALERT],
  },
}
