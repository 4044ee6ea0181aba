/**
 * Paths in a settings file begin at the folder of the file, wherever the node is started. Where
 * only the current folder has what is named, that is taken, with a warning: a node must not begin
 * with an empty database because its old one stands elsewhere.
 */
import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { type Fields, isObject } from './kinds.ts'
import { snakeCase } from './report.ts'
import type { ResolvedSettings } from './resolve.ts'
import { type Settings, settingFields } from './schema.ts'

/** @param file where the settings stand */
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
      `${file}: ${key}: there is no ${beside}, so ${current} in the current folder is used; write the whole path`,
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
