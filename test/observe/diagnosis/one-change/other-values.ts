/**
 * Derives other values for each setting from its kind, so that a new setting is tried by itself.
 */
import type { AnyKind, Fields } from '../../../../src/core/settings/kinds.ts'
import { Place, snakeCase } from '../../../../src/core/settings/report.ts'
import { sections } from '../../../../src/core/settings/schema.ts'

export interface OtherValue {
  /** The keys in camelCase, from the setting down to the field. */
  readonly path: readonly string[]
  /** The same path as a settings file has it. */
  readonly name: string
  readonly section: string
  readonly value: unknown
}

/** A word that nothing in the fabric is called. It is long enough for a token. */
export const STRANGER = 'stranger'.repeat(4)

/** The messages of the traffic are larger than this, and those of the fabric itself are smaller. */
export const SMALL_BYTES = 40_000

const NEEDS_FILES = 'The simulator has no files. `test/observe/doctor` tries it on real processes.'
const NEEDS_SOCKETS = 'It opens a real socket, which the simulator forbids.'
const NEEDS_STORAGE = 'It needs a database on disk, which the simulator does not have.'
const IS_ADDRESS = 'The simulator knows a node by this address.'
const IS_CODE = 'It is a function of the application.'

/** The settings that are not tried, each with its reason. A name also covers its fields. */
const EXEMPT: Readonly<Record<string, string>> = {
  allowed_origins: 'It concerns only browsers.',
  defaults: 'It has no effect.',
  host: IS_ADDRESS,
  port: IS_ADDRESS,
  listen: 'A simulated host has only one listener.',
  on_port_assigned: IS_CODE,
  on_monitoring_port_assigned: IS_CODE,
  fabric_route_key_provider: IS_CODE,
  tls_cert_file: NEEDS_FILES,
  tls_key_file: NEEDS_FILES,
  tls_ca_file: NEEDS_FILES,
  auth_token_file: NEEDS_FILES,
  token_key_files: NEEDS_FILES,
  fabric_route_key_file: NEEDS_FILES,
  persistence_config: NEEDS_STORAGE,
  coordination_members: NEEDS_STORAGE,
  raft_members: NEEDS_STORAGE,
  database_url: NEEDS_SOCKETS,
  'fabric_route_security_config.signature_algorithm': 'It has only one value.',
  dns_gateway_enabled: NEEDS_SOCKETS,
  otlp_endpoint: NEEDS_SOCKETS,
  'auto_discovery.backends': NEEDS_SOCKETS,
  alerting: 'It decides who hears of a problem, and no call, publication or send reads it.',
}

/** @param names The names that the traffic uses, for lists that allow or block some of them. */
export function otherValues(names: readonly string[]): OtherValue[] {
  const walk = (fields: Fields, above: readonly string[], section: string): OtherValue[] =>
    Object.entries(fields).flatMap(([key, { default: usual, kind }]) => {
      const path = [...above, key]
      const name = path.map(snakeCase).join('.')
      if (name in EXEMPT) return []
      if (kind.isTable && kind.fields) return walk(kind.fields, path, section)
      // The traffic needs queues, which are off by default.
      if (name === 'enable_default_queue') return { path, name, section, value: false }
      const values = valuesOf(kind, names).filter((value) => value !== usual)
      // The check reports a setting without any value, which then needs an exemption.
      return (values.length > 0 ? values : [undefined]).map((value) => {
        return { path, name, section, value }
      })
    })
  return Object.entries(sections).flatMap(([section, { fields }]) => walk(fields, [], section))
}

function valuesOf(kind: AnyKind, names: readonly string[]): unknown[] {
  if (kind.choices) return kind.choices.map((one) => (kind.repeatable ? [one] : one))
  const accepted = (values: readonly unknown[]) => values.filter((value) => accepts(kind, value))
  if (accepts(kind, true)) return [true, false]
  if (kind.fields) {
    const rows = rowsOf(kind.fields, names)
    const lists = accepted(rows.map((row) => [row]))
    const maps = rows.flatMap((row) => [Object.fromEntries(names.map((name) => [name, row]))])
    return lists.length > 0 ? lists : accepted(maps)
  }
  // Zero often switches a limit off, while one lets a little work through.
  const numbers = accepted(kind.unit === 'bytes' ? [SMALL_BYTES] : [0, 1, 60_000])
  if (numbers.length > 0) return numbers
  const texts = [
    STRANGER,
    'ws://nowhere:7000',
    '10.0.0.0/8',
    'ab'.repeat(32),
    'global',
    'hop_count',
  ]
  const [text] = accepted(texts)
  const map = Object.fromEntries(names.map((name, at) => [name, `${STRANGER}${at}`]))
  if (accepts(kind, map)) return [map]
  if (text === undefined) return []
  return accepts(kind, [text]) ? accepted([[text], names]) : [text]
}

/** Returns objects with their required fields, each with one further field set. */
function rowsOf(fields: Fields, names: readonly string[]): object[] {
  const entries = Object.entries(fields)
  const required = entries.filter(([, field]) => field.required)
  const firstOf = (kind: AnyKind) => {
    const [name = STRANGER] = names
    return accepts(kind, name) ? name : valuesOf(kind, names)[0]
  }
  const base = Object.fromEntries(required.map(([key, { kind }]) => [key, firstOf(kind)]))
  const others = entries.flatMap<object>(([key, { default: usual, kind, required }]) => {
    const value = required ? undefined : valuesOf(kind, names).find((one) => one !== usual)
    return value === undefined ? [] : { ...base, [key]: value }
  })
  return [base, ...others]
}

function accepts(kind: AnyKind, value: unknown): boolean {
  const place = new Place('code')
  return kind.check(value, place) !== undefined && place.problems.length === 0
}
