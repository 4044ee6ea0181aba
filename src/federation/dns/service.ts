/**
 * A registered service. It can be any named server, including one that is not part of the fabric.
 */
import { isIP } from 'node:net'
import type { Offer } from '../../cluster/fabric/index.ts'
import {
  QueryError,
  type QueryFields,
  queryList,
  queryScope,
  queryText,
  type ServiceEntry,
} from '../../core/wire/index.ts'

export type Service = Offer<ServiceEntry>

const LABEL = /^[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?$/i
const NAMESPACE_MAX = 180
const TARGETS_MAX = 1_000
const SIXTEEN_BITS = 0xffff

/**
 * Validates a registration request, and returns the service with defaults filled in and its lists
 * sorted.
 * @throws {QueryError} If a field is invalid. The message says what is expected instead.
 */
export function serviceOf(fields: QueryFields): Service {
  const name = queryText(fields.name)
  if (!LABEL.test(name))
    refuse('name', name, 'one label of the DNS: up to 63 letters, digits, - and _')
  const namespace = queryText(fields.namespace)
  if (
    namespace !== '' &&
    (namespace.length > NAMESPACE_MAX || !namespace.split('.').every((label) => LABEL.test(label)))
  ) {
    refuse('namespace', namespace, 'labels of the DNS with dots between them, such as market.eu')
  }
  const protocol = queryText(fields.protocol) || 'tcp'
  if (!LABEL.test(protocol)) refuse('protocol', protocol, 'one word such as tcp, udp or wss')
  const targets = [
    ...new Set(queryList(fields.targets).map((target) => target.trim().replace(/^\[|\]$/g, ''))),
  ].sort()
  if (targets.length === 0)
    throw new QueryError(
      'targets must have at least one host name or address: where the service runs',
    )
  if (targets.length > TARGETS_MAX)
    throw new QueryError(`targets has ${targets.length} entries, more than ${TARGETS_MAX}`)
  for (const target of targets)
    if (!isHost(target)) refuse('targets', target, 'host names and addresses without ports')
  const ttl = fields.ttl_seconds ?? undefined
  return {
    name,
    namespace,
    protocol,
    port: whole(fields, 'port', 1),
    targets,
    scope: queryScope(fields.scope) ?? 'zone',
    tags: words(fields.tags),
    capabilities: words(fields.capabilities),
    metadata: metadataOf(fields.metadata),
    priority: whole(fields, 'priority', 0, 0),
    weight: whole(fields, 'weight', 0, 0),
    ...(ttl !== undefined && { ttl_seconds: positive('ttl_seconds', ttl) }),
  }
}

/**
 * Returns the key that identifies a service. A later registration with the same key replaces the
 * earlier one.
 */
export function serviceKey({
  name,
  namespace,
  port,
  protocol,
}: Pick<Service, 'name' | 'namespace' | 'port' | 'protocol'>): string {
  return JSON.stringify([namespace, name, protocol, port])
}

function refuse(field: string, value: string, wanted: string): never {
  throw new QueryError(
    `${field} cannot be ${JSON.stringify(value.slice(0, 200))}: it must be ${wanted}`,
  )
}

function isHost(target: string): boolean {
  if (isIP(target) !== 0) return true
  return (
    target.length <= 253 &&
    target
      .replace(/\.$/, '')
      .split('.')
      .every((label) => LABEL.test(label))
  )
}

function whole(fields: QueryFields, field: string, min: number, otherwise?: number): number {
  const given = fields[field] ?? otherwise
  const value = typeof given === 'string' && given.trim() !== '' ? Number(given) : given
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= SIXTEEN_BITS)
    return value
  return refuse(field, queryText(given), `a whole number from ${min} to ${SIXTEEN_BITS}`)
}

function positive(field: string, given: unknown): number {
  const value = Number(given)
  return Number.isFinite(value) && value > 0
    ? value
    : refuse(field, queryText(given), 'a number of seconds above 0')
}

function words(value: unknown): string[] {
  return [...new Set(queryList(value).filter((word) => word !== ''))].sort()
}

/**
 * Normalizes metadata. Strings, numbers and booleans are kept, null values are dropped, and
 * anything else is converted to a string.
 */
function metadataOf(given: unknown): Service['metadata'] {
  if (given === undefined || given === null) return {}
  if (typeof given !== 'object' || Array.isArray(given))
    throw new QueryError('metadata must be an object of names and values')
  const pairs = Object.entries(given).filter(([, value]) => value !== null && value !== undefined)
  return Object.fromEntries(
    pairs.map(([name, value]) => [
      name,
      ['string', 'number', 'boolean'].includes(typeof value) ? value : String(value),
    ]),
  ) as Service['metadata']
}
