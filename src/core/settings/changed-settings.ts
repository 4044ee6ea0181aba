/**
 * The differences between reloaded settings and the running ones, grouped by whether a running node
 * can apply them.
 */
import { isDeepStrictEqual } from 'node:util'
import { snakeCase } from './report.ts'
import { type RoutingSettings, routingSettingNames } from './routing-settings.ts'
import type { Settings } from './schema.ts'

export interface ChangedSettings {
  readonly routing: RoutingSettings
  readonly log: Partial<Pick<Settings, 'logDebugScopes' | 'logLevel'>>
  /** The changed settings that take effect only after a restart, named as in a settings file. */
  readonly waiting: readonly string[]
}

const LOG_SETTINGS = ['logLevel', 'logDebugScopes'] as const

export function changedSettings(running: Settings, wanted: Settings): ChangedSettings {
  const changed = (Object.keys(wanted) as (keyof Settings)[]).filter(
    (key) => !isDeepStrictEqual(wanted[key], running[key]),
  )
  const live: readonly (keyof Settings)[] = [...routingSettingNames, ...LOG_SETTINGS]
  return {
    routing: part(wanted, routingSettingNames, changed),
    log: part(wanted, LOG_SETTINGS, changed),
    waiting: changed.filter((key) => !live.includes(key)).map(snakeCase),
  }
}

function part<K extends keyof Settings>(
  settings: Settings,
  keys: readonly K[],
  changed: readonly (keyof Settings)[],
): Partial<Pick<Settings, K>> {
  const wanted = keys.filter((key) => changed.includes(key))
  return Object.fromEntries(wanted.map((key) => [key, settings[key]])) as Partial<Pick<Settings, K>>
}
