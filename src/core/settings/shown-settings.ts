/**
 * Prepares a node's settings for display, with the source of each value, and identifies the
 * settings that are expected to differ between nodes.
 */
import { memberAt } from '../base/index.ts'
import { snakeCase } from './report.ts'
import { settingsDocument } from './resolve.ts'
import { type Settings, type Subsystem, sections } from './schema.ts'
import { settingVariables } from './variables.ts'

export interface ShownSetting {
  /** The name of the setting as written in a file, such as `persistence_config.mode`. */
  readonly setting: string
  /** The value, with secrets masked. */
  readonly value: unknown
  /**
   * The source of the value, such as `--port`, `MPREG_PORT` or `node.toml, line 3`. It is null for
   * a default.
   */
  readonly from: string | null
}

/**
 * Returns the source of a value, given its path in a file, such as `['persistence_config',
 * 'mode']`.
 */
export type SettingOrigin = (path: readonly string[]) => string | null

/** Returns every setting that a file can contain, with its value and source. */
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

/** @param setting A name as it is written in a file, such as `persistence_config.mode`. */
export function sectionOf(setting: string): Subsystem | undefined {
  const [name] = setting.split('.')
  return (Object.keys(sections) as Subsystem[]).find((section) =>
    Object.keys(sections[section].fields).some((key) => snakeCase(key) === name),
  )
}

const PER_NODE_SETTINGS: ReadonlySet<string> = new Set([
  'cache_latitude',
  'cache_longitude',
  'cache_region',
  'connect',
  'listen',
  'name',
  'node_tags',
  'peers',
  'resources',
  'service',
])

/**
 * Returns whether a setting is expected to differ between nodes, as names, addresses and file
 * locations do.
 */
export function differsByNature(setting: string): boolean {
  return PER_NODE_SETTINGS.has(setting) || /(?:^|[._])(?:dir|files?|host|port|urls)$/.test(setting)
}
