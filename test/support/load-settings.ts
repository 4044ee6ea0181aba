/** Loads settings from a file only, ignoring the environment and command-line options. */
import { readSettingsFile } from '../../src/core/settings/load.ts'
import {
  type ResolvedSettings,
  type ResolveOptions,
  resolveGiven,
} from '../../src/core/settings/resolve.ts'

/**
 * @throws SettingsError If the file is invalid. The error names the file and lists every problem
 *   with its line.
 */
export function loadSettings(path: string, options: ResolveOptions = {}): ResolvedSettings {
  const { place, value } = readSettingsFile(path)
  return resolveGiven(value, place, options, path)
}
