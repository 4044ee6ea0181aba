/** The settings that differ from their defaults, in a form that two nodes or runs can compare. */
import {
  differsByNature,
  resolveSettings,
  type Settings,
  sectionOf,
  shownSettings,
} from '../../../core/settings/index.ts'

/** The JSON text of each value, by the name of its setting. Secrets are masked. */
export type ChosenSettings = Readonly<Record<string, string>>

const VALUE_CHARACTERS_MAX = 200

let defaults: ReadonlyMap<string, string> | undefined

/** Leaves out names, addresses and paths, and the release, which is a change of its own kind. */
export function chosenSettings(settings: Settings): ChosenSettings {
  return Object.fromEntries(
    [...valuesOf(settings)].filter(
      ([name, value]) => value !== defaultOf(name) && !differsByNature(name) && name !== 'release',
    ),
  )
}

export function settingDifferences(own: ChosenSettings, other: ChosenSettings) {
  return [...new Set([...Object.keys(own), ...Object.keys(other)])]
    .filter((name) => own[name] !== other[name])
    .map((name) => ({
      name,
      section: sectionOf(name) ?? 'node',
      own: own[name] ?? defaultOf(name),
      other: other[name] ?? defaultOf(name),
    }))
}

function defaultOf(name: string): string {
  defaults ??= valuesOf(resolveSettings({}).settings)
  return defaults.get(name) ?? 'null'
}

function valuesOf(settings: Settings): Map<string, string> {
  return new Map(
    shownSettings(settings, () => '').map(({ setting, value }) => [
      setting,
      JSON.stringify(value).slice(0, VALUE_CHARACTERS_MAX),
    ]),
  )
}
