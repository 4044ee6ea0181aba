/**
 * Relative paths in a settings file are resolved against the file's directory, regardless of where
 * the node is started. If a path exists only under the current directory, that location is used
 * with a warning, so that a node does not start with an empty database while its old one is
 * elsewhere.
 */
import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { type Fields, isObject } from './kinds.ts'
import { snakeCase } from './report.ts'
import type { ResolvedSettings } from './resolve.ts'
import { type Settings, settingFields } from './schema.ts'

/**
 * Resolves the relative paths in the settings.
 * @param file The path of the settings file.
 */
export function placePaths(
  { settings, warnings }: ResolvedSettings,
  file: string,
): ResolvedSettings {
  const folder = dirname(resolve(file))
  const found: string[] = []

  function placed(path: string, key: string): string {
    const beside = resolve(folder, path)
    const current = resolve(path)
    if (beside === current || existsSync(beside) || !existsSync(current)) return beside
    found.push(
      `${file}: ${key}: ${beside} does not exist, so ${current} in the current directory is used; give an absolute path`,
    )
    return current
  }

  function within(
    fields: Fields,
    values: Readonly<Record<string, unknown>>,
    above: string,
  ): Record<string, unknown> {
    return Object.fromEntries(
      Object.entries(values).map(([name, value]) => {
        const kind = fields[name]?.kind
        const key = above + snakeCase(name)
        if (kind?.isPath === true && typeof value === 'string') return [name, placed(value, key)]
        const inner = kind?.fields
        if (inner === undefined) return [name, value]
        if (Array.isArray(value))
          return [
            name,
            value.map((one: unknown) => (isObject(one) ? within(inner, one, `${key}.`) : one)),
          ]
        return [name, isObject(value) ? within(inner, value, `${key}.`) : value]
      }),
    )
  }

  const alerting = settings.alerting && {
    ...settings.alerting,
    channels: settings.alerting.channels.map((channel) => {
      const { backend, channel_id: id, config } = channel
      if (backend !== 'file' || typeof config.path !== 'string') return channel
      return {
        ...channel,
        config: { ...config, path: placed(config.path, `alerting, channel ${id}`) },
      }
    }),
  }
  const placedSettings = {
    ...within(settingFields, { ...settings }, ''),
    alerting,
  } as unknown as Settings
  return { settings: placedSettings, warnings: [...warnings, ...found] }
}
