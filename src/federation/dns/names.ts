/** Maps DNS names to what they mean in the fabric: services, functions, queues and nodes. */
import { createHash } from 'node:crypto'

export interface AskedName {
  readonly kind: 'service' | 'function' | 'queue' | 'node'
  /**
   * The name in lower case. For functions and queues, it is the full name including the namespace.
   */
  readonly name: string
  /** A service's namespace in lower case. An empty string matches any namespace. */
  readonly namespace: string
  /** The protocol from the second label, such as `tcp`. Names without one have no SRV records. */
  readonly protocol: string | undefined
}

/** Joins a service's name and namespace in DNS order, as in `feed.market`. */
export function dottedName({
  name,
  namespace,
}: {
  readonly name: string
  readonly namespace: string
}): string {
  return namespace === '' ? name : `${name}.${namespace}`
}

export interface ZonedName {
  /** The zone, or an empty string if the name is outside all zones. */
  readonly zone: string
  /** The labels before the zone, in lower case. */
  readonly labels: readonly string[]
}

const KINDS = new Map([
  ['_svc', 'service'],
  ['_mpreg', 'function'],
  ['_queue', 'queue'],
] as const)

/**
 * Splits a name at the longest zone that contains it. Returns undefined if no zone does.
 * @param zones The zones, in lower case.
 */
export function zonedName(name: string, zones: readonly string[]): ZonedName | undefined {
  const lower = name.toLowerCase()
  const zone = zones
    .filter((one) => lower === one || lower.endsWith(`.${one}`))
    .reduce((longest, one) => (one.length > longest.length ? one : longest), '')
  return zone === ''
    ? undefined
    : { zone, labels: lower === zone ? [] : lower.slice(0, -zone.length - 1).split('.') }
}

/**
 * Determines what a name refers to in the fabric.
 * @param labels The labels before the zone. There must be at least one.
 */
export function askedName(labels: readonly string[]): AskedName {
  const [first = '', second = '', ...rest] = labels
  const kind = KINDS.get(first as '_svc')
  if (kind !== undefined && second.startsWith('_') && rest.length > 0) {
    const [name = '', ...namespace] = rest
    const protocol = second.slice(1)
    if (kind === 'service') return { kind, name, namespace: namespace.join('.'), protocol }
    return { kind, name: [...namespace, name].join('.'), namespace: '', protocol }
  }
  if (labels.length === 2 && second === 'node')
    return { kind: 'node', name: first, namespace: '', protocol: undefined }
  return { kind: 'service', name: first, namespace: labels.slice(1).join('.'), protocol: undefined }
}

const ALPHABET = 'abcdefghijklmnopqrstuvwxyz234567'
const LABEL_MAX = 63

/** Returns a node's DNS label, or an empty string for an empty id. */
export function nodeLabel(nodeId: string): string {
  if (nodeId === '') return ''
  const label = `b32-${base32(Buffer.from(nodeId))}`
  // An id that is too long for a label is hashed.
  return label.length <= LABEL_MAX
    ? label
    : `sha-${base32(createHash('sha256').update(nodeId).digest()).slice(0, 32)}`
}

/**
 * Decodes a node id from its label. Returns undefined if the label is not a node label, or does not
 * contain the full id.
 */
export function nodeIdOf(label: string): string | undefined {
  if (!label.toLowerCase().startsWith('b32-')) return /^[a-z0-9-]+$/.test(label) ? label : undefined
  const digits = [...label.slice(4).toLowerCase()].map((character) => ALPHABET.indexOf(character))
  if (digits.length === 0 || digits.includes(-1)) return undefined
  const bytes: number[] = []
  let bits = 0
  let value = 0
  for (const digit of digits) {
    value = ((value << 5) | digit) & 0xfff
    bits += 5
    if (bits >= 8) {
      bits -= 8
      bytes.push((value >>> bits) & 0xff)
    }
  }
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(Uint8Array.from(bytes))
  } catch {
    return undefined
  }
}

function base32(bytes: Buffer): string {
  let text = ''
  let bits = 0
  let value = 0
  for (const byte of bytes) {
    value = ((value << 8) | byte) & 0xfff
    bits += 8
    while (bits >= 5) {
      bits -= 5
      text += ALPHABET[(value >>> bits) & 31]
    }
  }
  return bits === 0 ? text : text + ALPHABET[(value << (5 - bits)) & 31]
}

/**
 * Returns the label that stands for an IP address where a record requires a host name, such as
 * `ip4-10-0-1-7`.
 */
export function addressLabel(address: string): string {
  return address.includes(':') ? `ip6-${hexOf(address)}` : `ip4-${address.replaceAll('.', '-')}`
}

/**
 * Expands an IPv6 address to all 32 hex digits. Replacing the colons of `::` could leave a trailing
 * hyphen, which labels do not allow.
 */
function hexOf(address: string): string {
  const [head = '', tail] = address.toLowerCase().split('::')
  const groups = (text: string | undefined) =>
    text === undefined || text === '' ? [] : text.split(':').flatMap(plainGroups)
  const [first, last] = [groups(head), groups(tail)]
  const zeros = Array.from({ length: 8 - first.length - last.length }, () => '0')
  return [...first, ...zeros, ...last].map((group) => group.padStart(4, '0')).join('')
}

/** Converts an embedded IPv4 address into the two hex groups that it stands for. */
function plainGroups(group: string): readonly string[] {
  if (!group.includes('.')) return [group]
  const [a = 0, b = 0, c = 0, d = 0] = group.split('.').map(Number)
  return [((a << 8) | b).toString(16), ((c << 8) | d).toString(16)]
}
