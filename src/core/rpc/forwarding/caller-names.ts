/**
 * Identifies the caller in the metadata of calls between nodes. Python nodes pass the metadata on
 * without reading it.
 *
 *     "caller":["pages"]           a client of the sender's cluster, by credential name
 *     "caller":["pages","emea"]    a client of another cluster
 *     "caller":[]                  the application that embeds a node
 *     "caller":[{"user":…}]        one of the application's users, see relayed-user.ts
 *
 * A node trusts this member only from neighbours that have authenticated as nodes and that apply
 * the same rule. The member is stripped from the calls of any other neighbour, so that relaying
 * cannot make an unverified name look verified.
 */
import { copiedText, USER_IDENTITY, type User } from '../../base/index.ts'
import { type FabricHeaders, quoted, RawJson, withMembers } from '../../wire/index.ts'
import type { Caller } from '../call.ts'
import { UNPROVED_USER, userIn, userMember } from './relayed-user.ts'
import { knownUser, RemoteCaller } from './remote-caller.ts'

/** What a node knows about its neighbours, and what it requires of its clients. */
export interface CallerTrust {
  /**
   * Whether this node requires credentials from its clients. Without credentials, callers have no
   * names.
   */
  readonly asksForCredentials: boolean
  /** Whether this node sends caller names that its neighbours may trust. */
  readonly namesCallers: boolean
  /**
   * Returns whether a linked node has authenticated as a node and vouches for the names that it
   * passes on.
   */
  vouches(nodeId: string): boolean
  /** Returns whether a linked node belongs to this cluster and understands the calls of users. */
  carriesUsers?(nodeId: string): boolean
  /** Returns the cluster of a linked node. */
  clusterOf(nodeId: string): string | undefined
}

interface CallerName {
  /** The name of the caller's credential, or null for the application that embeds a node. */
  readonly name: string | null
  /** The caller's cluster, or undefined if it is the sender's cluster. */
  readonly cluster?: string | undefined
  readonly user?: User | undefined
}

const PROGRAM: CallerName = { name: null }
const NAME_CHARACTERS_MAX = 256
/**
 * A fast path for metadata as this node writes it. The pattern is anchored so that it does not
 * match a name nested deeper, such as in the reports of a trace.
 */
const PRINTED = /^\{(?:"deadline_ms":\d+,)?"caller":\["([^"\\]{1,256})"\]/

export class CallerNames {
  readonly #clusterId: string
  readonly #trust: CallerTrust | undefined

  /** @param trust If this is undefined, no caller has a name, whether it is local or remote. */
  constructor(clusterId: string, trust: CallerTrust | undefined) {
    this.#clusterId = clusterId
    this.#trust = trust
  }

  /**
   * Returns the JSON member that names a caller to other nodes, with a leading comma. Returns an
   * empty string if this node sends no caller names, or the caller's identity is unknown.
   */
  memberFor(caller: Caller): string {
    const user = knownUser(caller)
    if (user !== undefined) return userMember(user)
    if (this.#trust?.namesCallers !== true) return ''
    if (caller instanceof RemoteCaller) {
      const { cluster, name } = caller.origin
      return name === undefined ? '' : memberOf({ name, cluster })
    }
    const { credential: name } = caller
    return name !== null || this.#isProgram(caller) ? memberOf({ name }) : ''
  }

  /** Returns whether a user's call may be sent to a neighbour. */
  carriesUsers(nodeId: string): boolean {
    return this.#trust?.carriesUsers?.(nodeId) === true
  }

  /**
   * Returns whether an unnamed caller is the application that embeds this node or another one. The
   * calls of another node's application arrive with that node's id as their connection id.
   */
  #isProgram({ connectionId, remote }: Caller): boolean {
    return (
      connectionId === '' || (this.#trust?.asksForCredentials === true && connectionId === remote)
    )
  }

  /**
   * Returns the headers of a call from a neighbour, with any caller name removed that the neighbour
   * cannot vouch for.
   */
  believed(from: string, headers: FabricHeaders): FabricHeaders {
    const { metadata, source_cluster: source } = headers
    if (!mayName(metadata.text)) return headers
    const isVouchedFor = this.#trust?.vouches(from) === true
    if (isVouchedFor && this.#trust?.clusterOf(from) === this.#clusterId) return headers
    const named = namedIn(metadata)
    if (named?.user !== undefined) {
      // A node that requires no credentials lets every neighbour do everything anyway.
      if (this.#trust?.asksForCredentials === false && this.carriesUsers(from)) return headers
      return { ...headers, metadata: withCallerMember(metadata, userMember(UNPROVED_USER)) }
    }
    const foreign = isVouchedFor ? named && this.#foreign(named, source) : undefined
    const member = foreign === undefined ? '' : memberOf(foreign)
    return { ...headers, metadata: withCallerMember(metadata, member) }
  }

  /**
   * Checks a name that came from another cluster. That cluster may not claim that a caller is a
   * client of this one.
   */
  #foreign(named: CallerName, source: string | null): CallerName | undefined {
    if (named.name === null) return named
    const cluster = named.cluster ?? source ?? this.#clusterId
    return cluster === this.#clusterId ? undefined : { name: named.name, cluster }
  }

  /**
   * Builds the `Caller` of a call from another node.
   * @param headers The headers as returned by {@link believed}.
   * @param isForNodes Whether only nodes call this function. An unnamed caller is then taken to be
   *   a node, because a node without peer credentials does not mark its own calls.
   */
  callerOf(
    from: string,
    headers: FabricHeaders,
    viewerTenant: string | null,
    isForNodes = false,
    program?: string,
  ): Caller {
    const viewerCluster = headers.source_cluster ?? this.#clusterId
    const trust = this.#trust
    const unnamed = isForNodes ? PROGRAM : undefined
    const given = namedIn(headers.metadata)
    const isNeeded = trust?.asksForCredentials === true || given?.user !== undefined
    const named = isNeeded ? (given ?? unnamed) : PROGRAM
    if (named === undefined) {
      // Use the neighbour's cluster and ignore the headers, because a Python node may have copied
      // them from one of its clients.
      const cluster = trust?.clusterOf(from) ?? this.#clusterId
      return new RemoteCaller({ from, viewerCluster, viewerTenant, cluster })
    }
    const { cluster = viewerCluster, name, user } = named
    if (name !== null && user === undefined && cluster !== this.#clusterId)
      return new RemoteCaller({ from, viewerCluster, viewerTenant, cluster, name })
    const caller = {
      connectionId: from,
      remote: from,
      viewerCluster,
      viewerTenant,
      credential: name,
      identity: name,
      isAdmin: false,
      program,
    }
    return user === undefined ? caller : { ...caller, user }
  }
}

/**
 * Returns the caller member in the metadata of a bundle, formatted as by
 * {@link CallerNames.memberFor}.
 */
export function callerMemberIn(metadata: RawJson): string {
  const named = namedIn(metadata)
  return named === undefined ? '' : memberOf(named)
}

/** Returns whether the metadata belongs to a call of one of the application's users. */
export function namesUser(metadata: RawJson): boolean {
  return namedIn(metadata)?.user !== undefined
}

function memberOf({ cluster, name, user }: CallerName): string {
  if (user !== undefined) return userMember(user)
  if (name === null) return ',"caller":[]'
  return `,"caller":[${quoted(name)}${cluster === undefined ? '' : `,${quoted(cluster)}`}]`
}

/**
 * A quick test that rules out nearly all metadata without a caller name. It also looks for escapes,
 * because the member's name can be written with them.
 */
function mayName(text: string): boolean {
  return text.includes('"caller"') || text.includes('\\u')
}

/** Returns the caller that the metadata names, or undefined if it names none. */
function namedIn({ text }: RawJson): CallerName | undefined {
  if (!mayName(text)) return undefined
  const printed = PRINTED.exec(text)
  if (printed !== null) return { name: copiedText(printed[1] as string) }
  let caller: unknown
  try {
    caller = (JSON.parse(text) as { readonly caller?: unknown }).caller
  } catch {
    return undefined
  }
  if (!Array.isArray(caller)) return undefined
  const [name, cluster] = caller as unknown[]
  if (name === undefined) return PROGRAM
  if (typeof name === 'object' && name !== null && 'user' in name)
    return { name: USER_IDENTITY, user: userIn(name) }
  if (typeof name !== 'string' || name === '' || name.length > NAME_CHARACTERS_MAX) return undefined
  return typeof cluster === 'string' ? { name, cluster } : { name }
}

/**
 * Returns the metadata of one call with its caller member replaced. An empty `member` removes it.
 */
export function withCallerMember(metadata: RawJson, member: string): RawJson {
  if (member === '' && !mayName(metadata.text)) return metadata
  const caller = member === '' ? undefined : member.slice(',"caller":'.length)
  try {
    return withMembers(metadata, { caller })
  } catch {
    // The metadata is not a JSON object.
    return new RawJson('{}')
  }
}
