/**
 * Expresses as settings what operators have changed on a running node through actions and commands.
 */
import { isDeepStrictEqual } from 'node:util'
import { readRules } from '../../../cluster/authorization/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { NamespaceRule } from '../../../core/wire/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import type { LogSwitches } from '../common/log-switches.ts'

type Running = Pick<RunningFabric, 'fabric' | 'host'>

/**
 * Returns the changes to settings that a running node can reload from its settings file. A
 * temporary change to logging does not count.
 */
export function changedByHand(
  { fabric }: Pick<Running, 'fabric'>,
  { lasting }: Pick<LogSwitches, 'lasting'>,
  settings: Settings,
): Partial<Settings> {
  const { debugScopes: logDebugScopes, level: logLevel } = lasting
  return differing(
    { ...fabric.routingOnDemand.ifCreated?.policies, logDebugScopes, logLevel },
    settings,
  )
}

/** Returns the changes to settings that a settings file can change only through a restart. */
export function changedUntilRestart(
  { fabric, host }: Running,
  settings: Settings,
): Partial<Settings> {
  const { defaultAllow, enabled, rules } = host.visibility.policy
  const { discoveryPolicyRules: given } = settings
  const isGiven = isDeepStrictEqual(rules, readRules(given).rules)
  return differing(
    {
      fabricLinkStateMode: fabric.routingOnDemand.ifCreated?.linkStateMode ?? 'disabled',
      discoveryPolicyEnabled: enabled,
      discoveryPolicyDefaultAllow: defaultAllow,
      discoveryPolicyRules: isGiven ? given : rules.map(settingOf),
    },
    settings,
  )
}

/**
 * Converts an active rule to a setting. An active rule omits what it does not restrict, whereas a
 * setting has every field.
 */
function settingOf({
  cutover_windows: windows = [],
  policy_version: version,
  visibility_tenants = [],
  ...rule
}: NamespaceRule): Settings['discoveryPolicyRules'][number] {
  return {
    ...rule,
    visibility_tenants,
    policy_version: version ?? null,
    cutover_windows: windows.map(
      ({ allow_summaries = null, ends_at = null, export_scopes = [], starts_at }) => ({
        starts_at,
        ends_at,
        export_scopes,
        allow_summaries,
      }),
    ),
  }
}

function differing(now: Partial<Settings>, settings: Settings): Partial<Settings> {
  const changed = Object.entries(now).filter(
    ([key, value]) => !isDeepStrictEqual(value, settings[key as keyof Settings]),
  )
  return Object.fromEntries(changed)
}
