/**
 * Lists, in a message's `metadata`, the nodes that already have the message, so that receivers do
 * not forward it to them.
 *
 * Without the list, every receiver forwards to all subscribers that are not in the path of its own
 * copy. Among N nodes that makes N² copies, of which all but N are dropped as duplicates. The
 * protocol also allows listing these nodes in `routing_path`, but each entry there uses up one hop
 * of the budget, which would leave none for nodes that the sender cannot reach. The value is the
 * sorted node tokens joined into one string. Sender and receiver usually know the same subscribers.
 * The value then equals what the receiver would write itself, so one string comparison is enough.
 * Nodes of the Python implementation pass `metadata` on without reading it.
 *
 * A second member lists the nodes that the sender delegates to the receiver because it has no link
 * to them. That way, a receiver that already has the message still learns which nodes it must relay
 * this copy to.
 */
import { type RawJson, withMembers } from '../wire/index.ts'
import { TOKEN_LENGTH } from './node-token.ts'

const SERVED = 'pubsub_served'
const LEFT = 'pubsub_left'
const TOKENS_MAX = 10_000
const EMPTY = '{}'

/** Encodes tokens in their wire format: sorted and joined into one string. */
export function servedText(tokens: Iterable<string>): string {
  return [...tokens].sort().join('')
}

/** Returns the served nodes, if the metadata lists them. */
export function readServed(metadata: RawJson): string | undefined {
  return read(metadata, SERVED)
}

/** Returns the nodes that the sender delegated to the receiver, if the metadata lists any. */
export function readLeft(metadata: RawJson): string | undefined {
  return read(metadata, LEFT)
}

function read(metadata: RawJson, member: string): string | undefined {
  if (metadata.text === EMPTY || !metadata.text.includes(member)) return undefined
  const value = (metadata.parse() as Record<string, unknown>)[member]
  const fits =
    typeof value === 'string' &&
    value.length % TOKEN_LENGTH === 0 &&
    value.length <= TOKENS_MAX * TOKEN_LENGTH
  return fits ? value : undefined
}

export function tokensIn(served: string): Set<string> {
  const tokens = new Set<string>()
  for (let at = 0; at < served.length; at += TOKEN_LENGTH)
    tokens.add(served.slice(at, at + TOKEN_LENGTH))
  return tokens
}

/**
 * Returns the metadata with the served and delegated lists set, or removed if undefined. Everything
 * else is unchanged.
 */
export function withServed(metadata: RawJson, served?: string, left?: string): RawJson {
  return withMembers(metadata, { [SERVED]: quotedTokens(served), [LEFT]: quotedTokens(left) })
}

function quotedTokens(tokens: string | undefined): string | undefined {
  return tokens === undefined ? undefined : `"${tokens}"`
}

/** The number of nodes that serve a subscriber that the sender does not know about. */
const NEWCOMER_SERVERS = 3

/**
 * Returns whether this node should serve a new subscriber that the sender does not know about. Only
 * the few served nodes that follow the subscriber on the ring of tokens do so. If every node that
 * knows the subscriber served it, it would get as many copies as there are subscribers.
 */
export function servesNewcomer(
  own: string,
  newcomer: string,
  served: ReadonlySet<string>,
): boolean {
  if (!served.has(own)) return true
  let nearer = 0
  for (const token of served) {
    const isNearer =
      newcomer < own ? token > newcomer && token < own : token > newcomer || token < own
    if (isNearer && ++nearer === NEWCOMER_SERVERS) return false
  }
  return true
}
