/**
 * The routing settings that a running node can reload: policies, stability, tags, link costs,
 * signatures, keys and areas.
 *
 * A document is applied completely or not at all. Settings that it omits keep their values. A
 * setting is reset to its default if the document sets it to null or names it in the `clear` list
 * (TOML has no null). The node's own settings file is also accepted, and its other settings are
 * then ignored.
 */
import { parseSettings, type SettingsFormat, settingsTable } from './document.ts'
import { checkFields, isObject, list, oneOf } from './kinds.ts'
import { camelCase, Place, snakeCase } from './report.ts'
import { routeKeyRegistry } from './route-structures.ts'
import { checkAreaPolicy, checkKeyRegistry } from './routing-rules.ts'
import { type Settings, settingFields } from './schema.ts'

export const routingSettingNames = [
  'fabricRoutePolicy',
  'fabricRouteExportPolicy',
  'fabricRouteNeighborPolicies',
  'fabricRouteExportNeighborPolicies',
  'fabricRouteStability',
  'fabricRouteTags',
  'fabricRouteLinkCosts',
  'fabricRouteSecurityConfig',
  'fabricRouteSigner',
  'fabricRouteKeyRegistry',
  'fabricRouteKeysPinned',
  'fabricLinkStateAreaPolicy',
] as const satisfies readonly (keyof Settings)[]

type Reloadable = (typeof routingSettingNames)[number]

/** Contains only the settings that the document gave or cleared. */
export type RoutingSettings = Readonly<Partial<Pick<Settings, Reloadable>>>

export interface RoutingSettingsRead {
  readonly settings: RoutingSettings
  /** The warnings to log, one line each. */
  readonly warnings: readonly string[]
}

export interface RoutingSettingsOptions {
  /** The file name, for errors and warnings. */
  readonly source?: string
  /**
   * The node's current settings. If they are given, a setting that cannot be reloaded causes a
   * warning only if the document would change it.
   */
  readonly running?: Settings
  /**
   * The settings that came from an option or the environment, named as in a file. The document
   * cannot override them.
   */
  readonly held?: ReadonlySet<string>
}

const fileKeys = new Map(routingSettingNames.map((key) => [snakeCase(key), key]))
const clearKind = list(oneOf([...fileKeys.keys()]))

/**
 * Parses and validates new routing settings without applying them.
 * @throws {SettingsError} If any are invalid. The error lists every problem with its line, and no
 *   part of the document should then be used.
 */
export function readRoutingSettings(
  text: string,
  format: SettingsFormat,
  options: RoutingSettingsOptions = {},
): RoutingSettingsRead {
  const { source } = options
  const { value: given, place } = settingsTable(parseSettings(text, format, source), settingFields)
  const settings = isObject(given)
    ? read(withoutHeld(given, options.held), place, options.running)
    : place.wrongType('an object of settings', given)
  place.throwProblems(source)
  return { settings: settings ?? {}, warnings: place.warningLines(source) }
}

function withoutHeld(
  given: Readonly<Record<string, unknown>>,
  held: ReadonlySet<string> = new Set(),
): Record<string, unknown> {
  return Object.fromEntries(Object.entries(given).filter(([key]) => !held.has(key)))
}

function read(
  given: Readonly<Record<string, unknown>>,
  place: Place,
  running: Settings | undefined,
): RoutingSettings {
  const mentioned = Object.keys(given).filter((key) => given[key] !== undefined)
  const others = mentioned.filter((key) => isFileKey(key) && !fileKeys.has(key))
  for (const key of mentioned) {
    if (key !== 'clear' && !isFileKey(key))
      place.unknownKey(key, ['clear', ...Object.keys(settingFields).map(snakeCase)])
  }
  const ignored = others.filter(
    (key) =>
      key !== 'fabric_link_state_area' &&
      (running === undefined || changes(key, given[key], running)),
  )
  if (ignored.length > 0)
    place.warn(
      `not applied, because they cannot be changed while the node runs: ${ignored.join(', ')}`,
    )

  const cleared =
    given.clear === undefined ? [] : (clearKind.check(given.clear, place.field('clear')) ?? [])
  for (const key of cleared) {
    if (given[key] !== undefined && given[key] !== null)
      place.field(key).badValue('is both set and cleared: do only one of the two')
  }
  const wanted = routingSettingNames.filter(
    (key) => mentioned.includes(snakeCase(key)) || cleared.includes(snakeCase(key)),
  )
  const fields = Object.fromEntries(wanted.map((key) => [key, settingFields[key]]))
  const values = Object.fromEntries(wanted.map((key) => [snakeCase(key), given[snakeCase(key)]]))
  const settings: RoutingSettings | undefined = checkFields(fields, values, place)
  if (settings === undefined) return {}

  const area = linkStateAreaOf(given, place) ?? running?.fabricLinkStateArea ?? null
  checkAreaPolicy(
    settings.fabricLinkStateAreaPolicy ?? null,
    area,
    place.field('fabric_link_state_area_policy'),
  )
  checkKeyRegistry(
    settings.fabricRouteKeyRegistry ?? null,
    place.field('fabric_route_key_registry'),
  )
  return settings
}

/** Returns whether a setting in the file differs from the running value. */
function changes(key: string, given: unknown, running: Settings): boolean {
  const name = camelCase(key) as keyof Settings
  const { kind }: { readonly kind: { check(raw: unknown, place: Place): unknown } } =
    settingFields[name]
  return !agrees(kind.check(given, new Place('file')), running[name])
}

/**
 * Compares a file value with the running one. An empty string in the file matches anything, because
 * the node fills in such values itself.
 */
function agrees(wanted: unknown, used: unknown): boolean {
  if (wanted === '' || Object.is(wanted, used)) return true
  if (typeof wanted !== 'object' || typeof used !== 'object' || wanted === null || used === null)
    return false
  return Object.entries(wanted).every(([key, value]) =>
    agrees(value, (used as Record<string, unknown>)[key]),
  )
}

/**
 * Reads `fabric_link_state_area`. It cannot be reloaded, but it is needed to validate the area
 * policy.
 */
function linkStateAreaOf(
  { fabric_link_state_area: given }: Readonly<Record<string, unknown>>,
  place: Place,
): string | null | undefined {
  if (given === undefined) return undefined
  return settingFields.fabricLinkStateArea.kind.check(given, place.field('fabric_link_state_area'))
}

function isSetting(key: string): boolean {
  return Object.hasOwn(settingFields, camelCase(key))
}

function isFileKey(key: string): boolean {
  return isSetting(key) && snakeCase(camelCase(key)) === key
}

/**
 * Reads public keys by cluster from a separate JSON file in the format of
 * `fabric_route_key_registry`.
 * @throws {SettingsError} If the file is invalid. The error lists every problem with its line.
 */
export function readRouteKeys(
  text: string,
  source?: string,
): NonNullable<Settings['fabricRouteKeyRegistry']> {
  const { value, place } = parseSettings(text, 'json', source)
  const registry = routeKeyRegistry.check(value, place)
  checkKeyRegistry(registry ?? null, place)
  place.throwProblems(source)
  return registry ?? { clusters: {} }
}
