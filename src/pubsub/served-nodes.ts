/**
 * The nodes that have a message already: a list in its `metadata`. Receivers need not forward to
 * them.
 *
 * Without the list, every receiver forwards to all subscribers that are not in the path of its own
 * copy: among N nodes N² copies, of which all but N are dropped as duplicates. The protocol also
 * allows listing these nodes in `routing_path`, but each entry there costs a hop of the budget, and
 * none is left for nodes that the sender can not reach. The value is the sorted tokens of the nodes
 * in one string. Usually sender and receiver know the same subscribers; then it equals what the
 * receiver would write itself, and one comparison of two strings is enough. Nodes of the Python
 * implementation pass `metadata` on unread.
 *
 * A second member names those of them that are left to the receiver, because the sender has no link
 * to them. So a receiver that has had the message already still learns what this copy asks of it.
 */
import { type RawJson, withMembers } from '../wire/index.ts'
import { TOKEN_LENGTH } from './node-token.ts'

const SERVED = 'pubsub_served'
const LEFT = 'pubsub_left'
const TOKENS_MAX = 10_000
const EMPTY = '{}'

/** The tokens as they are sent. */
export function servedText(tokens: Iterable<string>): string {
  return [...tokens].sort().join('')
}

/** The served nodes, if the metadata name them. */
export function readServed(metadata: RawJson): string | undefined {
  return read(metadata, SERVED)
}

/** Those of them that are left to the receiver. */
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

/** The metadata with the members set or removed; everything else stays as it came. */
export function withServed(metadata: RawJson, served?: string, left?: string): RawJson {
  return withMembers(metadata, { [SERVED]: quotedTokens(served), [LEFT]: quotedTokens(left) })
}

function quotedTokens(tokens: string | undefined): string | undefined {
  return tokens === undefined ? undefined : `"${tokens}"`
}

/** How many nodes serve a subscriber that the sender does not know. */
const NEWCOMER_SERVERS = 3

/**
 * Whether a node is one of the few served nodes that also serve a subscriber unknown to the sender:
 * those that follow it in the circle of tokens. If every node that knows it did so, a new
 * subscriber would get as many copies as there are subscribers.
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
