/**
 * Validates a federation configuration. Every check produces a row, whether it passes or not. A
 * failed check makes the configuration invalid, but a warning does not.
 */
import { isObject, type JsonObject, memberAt } from '../../../core/base/index.ts'
import { namesAt } from '../output/json-value.ts'

export interface Check {
  readonly verdict: 'passed' | 'failed' | 'warning'
  readonly text: string
}

export function validateFederation(config: unknown): readonly Check[] {
  if (!isObject(config)) return [failed('The configuration is not an object')]
  const { clusters } = config
  const checks = ['version', 'federation', 'clusters'].map((field) =>
    config[field] === undefined
      ? failed(`Required field '${field}' missing`)
      : passed(`Required field '${field}' present`),
  )
  if (!Array.isArray(clusters) || clusters.length === 0)
    checks.push(failed('No valid clusters configured'))
  else {
    checks.push(passed(`Found ${clusters.length} cluster configurations`))
    checks.push(...clusters.flatMap(checkCluster), ...checkIds(clusters))
  }
  return [...checks, ...wrongTypes(config), ...unknownKeys(config)]
}

export function isValid(checks: readonly Check[]): boolean {
  return checks.every(({ verdict }) => verdict !== 'failed')
}

export interface Placeholder {
  /** The line number, starting at 1. */
  readonly line: number
  /** The path of the field, such as `clusters[0].server_url`. */
  readonly field: string
  readonly value: string
}

const PLACEHOLDER = '<port>'

/**
 * Returns the placeholders that still have to be filled in, in document order. `text` must be valid
 * JSON.
 */
export function placeholdersIn(text: string): readonly Placeholder[] {
  const strings = [...text.matchAll(/"(?:[^"\\]|\\.)*"/g)].map(({ 0: token, index }) => ({
    value: JSON.parse(token) as string,
    index,
  }))
  return textsIn(JSON.parse(text)).flatMap(({ field, value }) => {
    if (!value.includes(PLACEHOLDER)) return []
    // Use each occurrence only once, so that a repeated value is reported with its own line number.
    const [found] = strings.splice(
      strings.findIndex((string) => string.value === value),
      1,
    )
    return { line: text.slice(0, found?.index).split('\n').length, field, value }
  })
}

function textsIn(
  value: unknown,
  field = '',
): readonly { readonly field: string; readonly value: string }[] {
  if (typeof value === 'string') return [{ field, value }]
  if (Array.isArray(value))
    return value.flatMap((item, index) => textsIn(item, `${field}[${index}]`))
  if (!isObject(value)) return []
  return Object.entries(value).flatMap(([key, member]) =>
    textsIn(member, field === '' ? key : `${field}.${key}`),
  )
}

const clusterFields = ['cluster_id', 'cluster_name', 'region', 'server_url', 'bridge_url'] as const
const nodeProtocols: readonly string[] = ['ws:', 'wss:', 'tcp:', 'tcps:']

function checkCluster(cluster: unknown, index: number): Check[] {
  if (!isObject(cluster)) return [failed(`Cluster ${index}: is not an object`)]
  return clusterFields.flatMap((field) => {
    const value = cluster[field]
    if (value === undefined) return failed(`Cluster ${index}: '${field}' missing`)
    if (typeof value !== 'string' || value === '')
      return failed(`Cluster ${index}: '${field}' is not a string`)
    if (field === 'cluster_id' && /\s/.test(value))
      return failed(`Cluster ${index}: 'cluster_id' contains spaces, which nodes do not accept`)
    const present = passed(`Cluster ${index}: '${field}' present`)
    return field.endsWith('_url')
      ? [present, ...checkUrl(`Cluster ${index}: '${field}'`, value)]
      : present
  })
}

const isBoolean = (value: unknown): boolean => typeof value === 'boolean'
const isNumber = (value: unknown): boolean => typeof value === 'number'

/**
 * The optional fields that other code reads, with their expected types. Without this check,
 * `"false"` would be read as true, and a string as an empty list.
 */
const optionalFields: readonly (readonly [
  path: readonly string[],
  expected: string,
  isOne: (value: unknown) => boolean,
])[] = [
  [['federation'], 'an object', isObject],
  [['federation', 'enabled'], 'true or false', isBoolean],
  [['federation', 'auto_discovery'], 'true or false', isBoolean],
  [['federation', 'health_check_interval'], 'a number', isNumber],
  [['federation', 'resilience'], 'an object', isObject],
  [['federation', 'resilience', 'enabled'], 'true or false', isBoolean],
  [['monitoring'], 'an object', isObject],
  [['monitoring', 'enabled'], 'true or false', isBoolean],
]
const optionalClusterFields: typeof optionalFields = [
  [['resources'], 'a list of strings', (value) => namesAt(value) !== undefined],
  [['tags'], 'an object', isObject],
  [
    ['monitoring_url'],
    'a URL that begins with http:// or https://',
    (value) => typeof value === 'string' && /^https?:\/\/[^/]/i.test(value),
  ],
]

function wrongTypes(config: JsonObject): Check[] {
  return [
    ...wrongFields('', config, optionalFields),
    ...clustersOf(config).flatMap((cluster, index) =>
      wrongFields(`Cluster ${index}: `, cluster, optionalClusterFields),
    ),
  ]
}

function wrongFields(where: string, value: unknown, fields: typeof optionalFields): Check[] {
  return fields.flatMap(([path, expected, isOne]) => {
    const found = memberAt(value, ...path)
    return found === undefined || isOne(found)
      ? []
      : failed(`${where}'${path.join('.')}' is not ${expected}`)
  })
}

function clustersOf({ clusters }: JsonObject): readonly unknown[] {
  return Array.isArray(clusters) ? clusters : []
}

/**
 * Checks a node URL. A port placeholder is only a warning, because the file is a valid template
 * even though it cannot be deployed yet.
 */
function checkUrl(what: string, value: string): Check[] {
  if (value.includes(PLACEHOLDER))
    return [warning(`${what} still has the placeholder ${PLACEHOLDER}`)]
  if (!URL.canParse(value)) return [failed(`${what} is not a URL: ${value}`)]
  const { port, protocol } = new URL(value)
  if (!nodeProtocols.includes(protocol))
    return [failed(`${what} begins with ${protocol} instead of ${nodeProtocols.join(', ')}`)]
  const isGiven = port !== '' || /:\d+(?:[/?#]|$)/.test(value.slice(value.indexOf('//') + 2))
  if (!isGiven) return [failed(`${what} has no port: ${value}`)]
  return Number(port) === 0 && port !== ''
    ? [failed(`${what} has port 0, which cannot be connected to`)]
    : []
}

function checkIds(clusters: readonly unknown[]): Check[] {
  const seen = new Set<string>()
  return clusters.flatMap((cluster, index) => {
    const id = isObject(cluster) ? cluster.cluster_id : undefined
    if (typeof id !== 'string') return []
    if (seen.has(id))
      return [failed(`Cluster ${index}: the id '${id}' is taken by an earlier cluster`)]
    seen.add(id)
    return []
  })
}

const topKeys: readonly string[] = [
  'version',
  'federation',
  'clusters',
  'monitoring',
  'auto_discovery',
]
const sectionKeys: Readonly<Record<string, readonly string[]>> = {
  federation: ['enabled', 'auto_discovery', 'health_check_interval', 'resilience'],
  monitoring: ['enabled', 'metrics_port', 'alert_endpoints'],
}
const clusterKeys: readonly string[] = [
  ...clusterFields,
  'priority',
  'resources',
  'tags',
  'monitoring_url',
  'metadata',
  'status',
]

function unknownKeys(config: JsonObject): Check[] {
  const unknown = [
    ...otherKeys(config, topKeys).map((key) => `'${key}'`),
    ...Object.entries(sectionKeys).flatMap(([section, keys]) =>
      otherKeys(config[section], keys).map((key) => `'${section}.${key}'`),
    ),
    ...clustersOf(config).flatMap((cluster, index) =>
      otherKeys(cluster, clusterKeys).map((key) => `'${key}' in Cluster ${index}`),
    ),
  ]
  return unknown.map((key) => warning(`Unknown key ${key}`))
}

function otherKeys(value: unknown, known: readonly string[]): string[] {
  return isObject(value) ? Object.keys(value).filter((key) => !known.includes(key)) : []
}

function passed(text: string): Check {
  return { verdict: 'passed', text }
}

function failed(text: string): Check {
  return { verdict: 'failed', text }
}

function warning(text: string): Check {
  return { verdict: 'warning', text }
}
