import { expect, it } from 'vitest'
import { NamespacePolicy, readRules } from '../../../cluster/authorization/index.ts'
import { resolveSettings, shownSettings } from '../../../core/settings/index.ts'
import { changedUntilRestart } from './changed-by-hand.ts'

it('namespace rules are shown as settings, whether they came from a file or an operator', () => {
  const given = [{ namespace: 'pay', cutover_windows: [{ starts_at: 1 }] }]
  const { settings } = resolveSettings({
    discoveryPolicyRules: given,
    discoveryPolicyEnabled: true,
  })
  const { rules } = readRules(settings.discoveryPolicyRules)
  const policy = new NamespacePolicy({ enabled: true, defaultAllow: true, rules })
  const { discoveryPolicyDefaultAllow: defaultAllow, fabricLinkStateMode: linkStateMode } = settings
  policy.apply({ enabled: true, defaultAllow, rules })
  const running = {
    fabric: { routingOnDemand: { ifCreated: { linkStateMode } } },
    host: { visibility: { policy } },
  }
  const changed = () => changedUntilRestart(running as never, settings)
  expect(changed()).toEqual({})

  const next = readRules([{ namespace: 'ship', cutover_windows: [{ starts_at: 2 }] }]).rules
  policy.apply({ enabled: true, defaultAllow, rules: next })
  const shown = shownSettings({ ...settings, ...changed() }, () => null)
  expect(shown.find(({ setting }) => setting === 'discovery_policy_rules')?.value).toMatchObject([
    {
      namespace: 'ship',
      visibility_tenants: [],
      cutover_windows: [{ starts_at: 2, ends_at: null }],
    },
  ])
})
