/**
 * The settings of a node as people read them: each with where its value comes from, and what
 * differs between nodes.
 */
import { memberAt } from '../base/index.ts'
import { settingsDocument } from './resolve.ts'
import type { Settings } from './schema.ts'
import { settingVariables } from './variables.ts'

export interface ShownSetting {
  /** As a file names it: `persistence_config.mode`. */
  readonly setting: string
  /** Secrets are masked. */
  readonly value: unknown
  /** `--port`, `MPREG_PORT`, `node.toml, line 3`; null: it is the default. */
  readonly from: string | null
}

/** Where a value comes from, by its path in a file: `['persistence_config', 'mode']`. */
export type SettingOrigin = (path: readonly string[]) => string | null

/** Every setting that a file can have. */
export function shownSettings(
  settings: Settings,
  originOf: SettingOrigin,
): readonly ShownSetting[] {
  const document = settingsDocument(settings)
  return settingVariables().flatMap(({ path }) => {
    const value = memberAt(document, ...path)
    return value === undefined ? [] : [{ setting: path.join('.'), value, from: originOf(path) }]
  })
}

const OF_ITS_OWN: ReadonlySet<string> = new Set([
  'cache_latitude',
  'cache_longitude',
  'cache_region',
  'connect',
  'listen',
  'name',
  'node_tags',
  'peers',
  'resources',
])

/**
 * Whether each node has a value of its own by nature: its name, its addresses, and the places of
 * its files.
 */
export function differsByNature(setting: string): boolean {
  return OF_ITS_OWN.has(setting) || /(?:^|[._])(?:dir|files?|host|port|urls)$/.test(setting)
}
