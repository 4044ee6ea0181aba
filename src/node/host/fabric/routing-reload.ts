/** Reloads routing settings while the node is running. */

import { snakeCase } from '../../../core/base/index.ts'
import {
  type RoutingSettings,
  type RoutingSettingsOptions,
  type RoutingSettingsRead,
  readRoutingSettings,
  type SettingsFormat,
} from '../../../core/settings/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import { auditSystem } from '../../../observe/audit/system.ts'
import type { RunningFabric } from './running-fabric.ts'

/** @throws {SettingsError} If the settings are invalid. Nothing is changed in that case. */
export function reloadRouting(
  running: RunningFabric,
  text: string,
  format: SettingsFormat,
  options: RoutingSettingsOptions,
): RoutingSettingsRead {
  const { host } = running
  const log = host.env.log.scope('fabric.route_control')
  const from = options.source === undefined ? '' : ` from ${options.source}`
  const record = (outcome: 'done' | 'refused', sentence: string) =>
    void host.systems.of(auditSystem).api?.record({ outcome, text: sentence })
  try {
    const read = readRoutingSettings(text, format, options)
    for (const warning of read.warnings) log.warn(warning)
    const names = takeUpRouting(running, read.settings)
    record('done', `Routing settings were applied${from}: ${names}`)
    return read
  } catch (error) {
    record('refused', `Routing settings were not applied${from}: ${errorLine(error)}`)
    throw error
  }
}

/** @returns The names of the settings that were applied. */
export function takeUpRouting(
  { fabric, host }: Pick<RunningFabric, 'fabric' | 'host'>,
  settings: RoutingSettings,
): string {
  fabric.routing.reconfigure(settings)
  for (const name of Object.keys(settings)) host.replacedSettings.delete(snakeCase(name))
  const names = Object.keys(settings).join(', ') || 'none'
  host.env.log.scope('fabric.route_control').info(`routing settings applied: ${names}`)
  return names
}
