/**
 * Tests mistakes of operators and callers, where requests, policies and settings do not match. Each
 * fault gets a new fabric, because the doctor would also report the restarts of the earlier ones.
 */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type CallOptions, connect } from '../../../src/client-node.ts'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'
import { eventually, prove } from './fault.ts'
import {
  createOperatorFabric,
  federationOf,
  type OperatorFabric,
  type OperatorNode,
  routeKeys,
  START_WITHIN_MS,
} from './operator-fabric.ts'

let fabric: OperatorFabric

beforeEach(async () => {
  fabric = await createOperatorFabric()
}, START_WITHIN_MS)

afterEach(async () => {
  endLeftovers()
  await fabric?.close()
})

const call = (at: OperatorNode, ...words: string[]) =>
  mpreg(['client', 'call', '--url', fabric.node(at).url, ...words])
/**
 * Simulates a faulty application. It keeps calling because a single call would be dismissed as a
 * typo, and the problem counts as resolved once the calls stop.
 */
async function keepAsking(at: OperatorNode, fun: string, options: CallOptions): Promise<void> {
  const client = await connect(fabric.node(at).url)
  const ask = () =>
    client.callWith(options, fun).then(
      () => 'answered',
      () => 'refused',
    )
  expect(await Promise.all([ask(), ask(), ask()])).toEqual(['refused', 'refused', 'refused'])
  const asking = setInterval(ask, 500)
  stopAsking = () => {
    clearInterval(asking)
    return client.close()
  }
}
let stopAsking: () => Promise<void>

describe('mpreg doctor on mismatched requests and settings', () => {
  it('reports a version constraint that no node satisfies, until one does', async ({
    annotate,
  }) => {
    const found = await prove(fabric, {
      async inject() {
        const now = performance.now()
        await keepAsking('front', 'at.beta', { versionConstraint: '>=2.0.0' })
        return now
      },
      async undo() {
        await stopAsking()
        await fabric.restart('depot', { offer: { version: '2.1.0' } })
      },
      ask: 'lab',
      code: 'version_unsatisfied',
      node: 'front',
      subject: 'at.beta',
      remedy: /register one that satisfies the constraint/,
    })
    await annotate(found)
  })

  it('reports a policy that blocks a function for other clusters', async ({ annotate }) => {
    const found = await prove(fabric, {
      async inject() {
        const policy = { security_policy: { blocked_functions_cross_federation: ['at.gamma'] } }
        await fabric.restart('lab', {
          settings: { federation_config: federationOf('gamma', policy) },
        })
        let now = 0
        const ask = () => {
          now = performance.now()
          return call('front', 'at.gamma')
        }
        await eventually(ask, ({ stderr, stdout }) =>
          `${stdout}${stderr}`.includes('function_blocked'),
        )
        return now
      },
      undo: () => fabric.restart('lab'),
      ask: 'depot',
      code: 'policy_blocks_function',
      node: 'lab',
      subject: 'at.gamma',
      remedy: /security_policy\.blocked_functions_cross_federation/,
    })
    await annotate(found)
  })

  it('reports a hop budget that is too small', async ({ annotate }) => {
    const found = await prove(fabric, {
      async inject() {
        await fabric.restart('shop', { settings: { fabric_routing_max_hops: 1 } })
        return performance.now()
      },
      undo: () => fabric.restart('shop'),
      ask: 'front',
      code: 'hop_budget_exhausted',
      node: 'shop',
      subject: 'fabric_routing_max_hops',
      remedy: /Set fabric_routing_max_hops to at least 2/,
    })
    await annotate(found)
  })

  it('reports an expired route key until it is replaced', async ({ annotate }) => {
    const found = await prove(fabric, {
      async inject() {
        fabric.reload('till', {
          fabric_route_key_registry: routeKeys({ gamma: Date.now() / 1000 - 1 }),
        })
        return performance.now()
      },
      undo: async () => fabric.reload('till', {}),
      ask: 'front',
      code: 'route_key_expired',
      node: 'till',
      subject: 'gamma',
      remedy: /current public key of gamma into fabric_route_key_registry/,
    })
    await annotate(found)
  })

  it('reports a resource that no function offers, until one does', async ({ annotate }) => {
    const found = await prove(fabric, {
      async inject() {
        const now = performance.now()
        await keepAsking('shop', 'at.gamma', { locs: ['gpu'] })
        return now
      },
      async undo() {
        await stopAsking()
        await fabric.restart('lab', { offer: { resources: ['gpu'] } })
      },
      ask: 'till',
      code: 'resource_missing',
      node: 'shop',
      subject: 'at.gamma',
      remedy: /Register 'at\.gamma' with that resource/,
    })
    await annotate(found)
  })
})
