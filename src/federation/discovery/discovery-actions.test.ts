import { expect, it } from 'vitest'
import { rule, world } from '../../../test/support/discovery-world.ts'
import { triedActions } from '../../../test/support/tried-actions.ts'
import { discoveryActions } from './discovery-actions.ts'
import { Namespaces } from './queries/namespaces.ts'
import type { Discovery } from './running-discovery.ts'

function node(entries?: number) {
  const deps = world({ policy: { rules: [rule('old')], enabled: true } })
  const namespaces = new Namespaces({
    ...deps,
    exporter: { exportedOf: () => undefined },
    onApplied() {},
  })
  const discovery = {
    policy: deps.policy,
    replaceRules: namespaces.replaceRules,
    checkRules: namespaces.checkRules,
    resync: () => entries,
    status: () => ({
      resolver: () => ({ enabled: entries !== undefined, entry_counts: { functions: 3 } }),
    }),
  } as unknown as Discovery
  return { action: triedActions(discoveryActions, discovery), policy: deps.policy }
}

it('an operator can replace the namespace rules, and undo that', async () => {
  const { action, policy } = node()
  const rules = [{ namespace: 'a' }, { namespace: 'b', visibility: ['oslo'] }]
  const names = () => policy.rules.map(({ namespace }) => namespace)
  expect(await action('namespace-policy').preview({ rules })).toBe(
    'oak gets 2 namespace rules in place of 1',
  )
  expect(names()).toEqual(['old'])
  const first = await action('namespace-policy').run({ rules, enabled: false })
  expect([names(), policy.enabled]).toEqual([['a', 'b'], false])
  await action('namespace-policy').run(first.undo?.input as Record<string, unknown>)
  expect([names(), policy.enabled]).toEqual([['old'], true])
  const emptied = await action('namespace-policy').run({ no_rules: true })
  const filled = await action('namespace-policy').run(
    emptied.undo?.input as Record<string, unknown>,
  )
  expect(names()).toEqual(['old'])
  await action('namespace-policy').run(filled.undo?.input as Record<string, unknown>)
  expect(names()).toEqual([])
})

it('invalid namespace rules change nothing', async () => {
  const { action, policy } = node()
  for (const name of ['preview', 'run'] as const)
    await expect(action('namespace-policy')[name]({ rules: ['x'] })).rejects.toThrow(
      'rules[0] must be an object',
    )
  await expect(action('namespace-policy').run({ rules: [], no_rules: true })).rejects.toThrow(
    'not both',
  )
  expect(policy.rules).toHaveLength(1)
})

it("a resolver's copy of the catalog can be rebuilt, if the node has one", async () => {
  expect(await node(5).action('resync-resolver').preview()).toContain('3 announced things')
  expect(await node(5).action('resync-resolver').run()).toMatchObject({ details: { entries: 5 } })
  for (const name of ['preview', 'run'] as const)
    await expect(node().action('resync-resolver')[name]()).rejects.toThrow('keeps no copy')
})
