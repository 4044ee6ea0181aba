/**
 * Who makes a call, in the metadata of calls between nodes. Nodes of older releases pass the
 * metadata on unread.
 *
 *     "caller":["pages"]           a client of the sender's cluster, by the name of its credential
 *     "caller":["pages","emea"]    a client of another cluster
 *     "caller":[]                  the program of a node
 *
 * A node believes this from neighbours that have proved to be nodes and do the same themselves.
 * What others say is taken out, so that no hop lends it its own good name.
 */
import { copiedText } from '../../base/index.ts'
import { type FabricHeaders, quoted, RawJson, withMembers } from '../../wire/index.ts'
import type { Caller } from '../call.ts'
import { RemoteCaller } from './remote-caller.ts'

/** What a node knows of its neighbours, and asks of its clients. */
export interface CallerTrust {
  /** Without credentials, callers have no names. */
  readonly asksForCredentials: boolean
  /** Whether a neighbour may believe the names that this node sends. */
  readonly namesCallers: boolean
  /** Whether a linked node has proved to be one, and stands by the names that it passes on. */
  vouches(nodeId: string): boolean
  /** Cluster of a linked node. */
  clusterOf(nodeId: string): string | undefined
}

interface Named {
  /** Null: the program of a node. */
  readonly name: string | null
  /** Undefined: that of the sender. */
  readonly cluster?: string | undefined
}

const PROGRAM: Named = { name: null }
const NAME_CHARACTERS_MAX = 256
/**
 * As this release prints it. A name further inside, such as in the reports of a trace, is not
 * meant.
 */
const PRINTED = /^\{(?:"deadline_ms":\d+,)?"caller":\["([^"\\]{1,256})"\]/

export class CallerNames {
  readonly #clusterId: string
  readonly #trust: CallerTrust | undefined

  /** @param trust undefined: no caller has a name, here or elsewhere */
  constructor(clusterId: string, trust: CallerTrust | undefined) {
    this.#clusterId = clusterId
    this.#trust = trust
  }

  /**
   * The member that names a caller to other nodes, with a comma before it; empty: nobody may ask,
   * or nobody knows.
   */
  memberFor(caller: Caller): string {
    if (this.#trust?.namesCallers !== true) return ''
    if (caller instanceof RemoteCaller) {
      const { cluster, name } = caller.origin
      return name === undefined ? '' : memberOf({ name, cluster })
    }
    const { credential: name } = caller
    return name !== null || this.#isProgram(caller) ? memberOf({ name }) : ''
  }

  /**
   * Whether a caller without a name is the program of this node, or that of another one, whose
   * calls come by the id of a node.
   */
  #isProgram({ connectionId, remote }: Caller): boolean {
    return (
      connectionId === '' || (this.#trust?.asksForCredentials === true && connectionId === remote)
    )
  }

  /** The headers of a call as a neighbour sent them, without a name that it can not vouch for. */
  believed(from: string, headers: FabricHeaders): FabricHeaders {
    const { metadata, source_cluster: source } = headers
    if (!mayName(metadata.text)) return headers
    const isVouchedFor = this.#trust?.vouches(from) === true
    if (isVouchedFor && this.#trust?.clusterOf(from) === this.#clusterId) return headers
    const named = isVouchedFor ? namedIn(metadata) : undefined
    const foreign = named && this.#foreign(named, source)
    const member = foreign === undefined ? '' : memberOf(foreign)
    return { ...headers, metadata: withCallerMember(metadata, member) }
  }

  /** Another cluster has no say about the clients of this one. */
  #foreign(named: Named, source: string | null): Named | undefined {
    if (named.name === null) return named
    const cluster = named.cluster ?? source ?? this.#clusterId
    return cluster === this.#clusterId ? undefined : { name: named.name, cluster }
  }

  /**
   * @param headers as {@link believed} returns them
   * @param isForNodes only nodes call the function. Those of older releases do not say that they do
   *   it for themselves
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
    const named =
      trust?.asksForCredentials === true ? (namedIn(headers.metadata) ?? unnamed) : PROGRAM
    if (named === undefined) {
      // Whatever the headers say: an older node may have them from one of its clients.
      const cluster = trust?.clusterOf(from) ?? this.#clusterId
      return new RemoteCaller({ from, viewerCluster, viewerTenant, cluster })
    }
    const { cluster = viewerCluster, name } = named
    if (name !== null && cluster !== this.#clusterId)
      return new RemoteCaller({ from, viewerCluster, viewerTenant, cluster, name })
    return {
      connectionId: from,
      remote: from,
      viewerCluster,
      viewerTenant,
      credential: name,
      identity: name,
      isAdmin: false,
      program,
    }
  }
}

/**
 * The member in the metadata of calls that travel together, as {@link CallerNames.memberFor} prints
 * it.
 */
export function callerMemberIn(metadata: RawJson): string {
  const named = namedIn(metadata)
  return named === undefined ? '' : memberOf(named)
}

function memberOf({ cluster, name }: Named): string {
  if (name === null) return ',"caller":[]'
  return `,"caller":[${quoted(name)}${cluster === undefined ? '' : `,${quoted(cluster)}`}]`
}

/** False for nearly all metadata that name nobody. A name can also be written with escapes. */
function mayName(text: string): boolean {
  return text.includes('"caller"') || text.includes('\\u')
}

/** Undefined: the metadata name nobody. */
function namedIn({ text }: RawJson): Named | undefined {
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
  if (typeof name !== 'string' || name === '' || name.length > NAME_CHARACTERS_MAX) return undefined
  return typeof cluster === 'string' ? { name, cluster } : { name }
}

/** Metadata of one call with this member in place of another; empty: without any. */
export function withCallerMember(metadata: RawJson, member: string): RawJson {
  if (member === '' && !mayName(metadata.text)) return metadata
  const caller = member === '' ? undefined : member.slice(',"caller":'.length)
  try {
    return withMembers(metadata, { caller })
  } catch {
    // It is no JSON object.
    return new RawJson('{}')
  }
}
