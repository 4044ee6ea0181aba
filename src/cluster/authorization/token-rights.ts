/**
 * Enforces `token_rights`, the rules for what the holder of each token may do. Calls are checked by
 * function name. Requests that name no function are mapped to the same table: the frames of systems
 * count as calls, and publications and subscriptions are checked by topic.
 */
import {
  copiedText,
  coversPattern,
  type NameSet,
  nameSet,
  TopicTrie,
} from '../../core/base/index.ts'
import { type Caller, forbidden, knownIdentity, unprovedCluster } from '../../core/rpc/index.ts'
import { fabricLimits, type Settings, UNPROVED } from '../../core/settings/index.ts'
import type { Frame, Subscription } from '../../core/wire/index.ts'

type Included = Readonly<Record<string, readonly string[]>>
type Rights = Omit<Settings['tokenRights'][string], 'role'>
interface RightsSettings extends Pick<Settings, 'clusterId'> {
  readonly tokenRights: Readonly<Record<string, Rights>>
}

/** The maximum number of cached decisions for each token. */
const DECISIONS_MAX = 1_000

export class TokenRights {
  readonly #clusterId: string
  readonly #byName = new Map<string, CallerRights>()

  /**
   * Builds the rights from the settings.
   * @param included Maps a function to the other functions that the right to call it also grants.
   * @returns Undefined if no token is restricted.
   */
  static of(
    { clusterId, tokenRights }: RightsSettings,
    included: Included = {},
  ): TokenRights | undefined {
    const limits = fabricLimits(tokenRights)
    return Object.keys(limits).length === 0
      ? undefined
      : new TokenRights({ clusterId, tokenRights: limits }, included)
  }

  private constructor({ clusterId, tokenRights }: RightsSettings, included: Included) {
    this.#clusterId = clusterId
    for (const [name, rights] of Object.entries(tokenRights))
      this.#byName.set(name, new CallerRights(rights, included))
  }

  /**
   * Checks that the caller may call a function.
   * @throws {RpcError} With code 403 if it may not.
   */
  demandCall(caller: Caller, fun: string): void {
    const limited = this.#requiredRights(caller)
    if (limited !== undefined && !limited.every((rights) => rights.mayCall(fun)))
      throw refusal(caller, `call '${fun}'`, 'call')
  }

  /**
   * Checks that the caller may publish on a topic. The check runs on the node that the caller is
   * connected to.
   * @throws {RpcError} With code 403 if it may not.
   */
  demandPublish(caller: Caller, topic: string): void {
    const rights = this.#rightsOf(caller)
    if (rights !== undefined && !rights.mayPublish(topic))
      throw refusal(caller, `publish on ${topic}`, 'publish')
  }

  /**
   * Checks that the caller may subscribe to the patterns. The check runs on the node that the
   * caller is connected to.
   * @throws {RpcError} With code 403 if it may not.
   */
  demandSubscribe(caller: Caller, patterns: Subscription['patterns']): void {
    const rights = this.#rightsOf(caller)
    if (rights !== undefined) demandRead(caller, [rights], patterns)
  }

  /**
   * Checks that the caller may route topics into a queue. This needs the right to subscribe,
   * because the queue's consumers receive the messages. The queue's node may not know the caller's
   * identity.
   * @throws {RpcError} With code 403 if it may not.
   */
  demandRoute(caller: Caller, pattern: string): void {
    demandRead(caller, this.#requiredRights(caller) ?? [], [{ pattern, exact: false }])
  }

  /**
   * Checks that the caller may send a system's frame, which names no function.
   * @throws {RpcError} With code 403 if it may not.
   */
  demandFrame(caller: Caller, frame: Frame): void {
    if (this.#rightsOf(caller) === undefined) return
    for (const fun of functionsFor(frame)) this.demandCall(caller, fun)
  }

  #rightsOf(caller: Caller): CallerRights | undefined {
    const name = knownIdentity(caller)
    return name === null ? undefined : this.#byName.get(name)
  }

  /**
   * Returns all the rights that must allow a caller's request, or undefined if the caller is
   * unrestricted. The token of an unproved caller is unknown. Unless such callers have their own
   * entry, they may therefore do only what every token they could hold may do.
   */
  #requiredRights(caller: Caller): readonly CallerRights[] | undefined {
    const cluster = unprovedCluster(caller)
    if (cluster === undefined) {
      const own = this.#rightsOf(caller)
      return own && [own]
    }
    const unproved = this.#byName.get(UNPROVED)
    if (unproved !== undefined) return [unproved]
    const isForeign = cluster !== this.#clusterId
    return [...this.#byName]
      .filter(([name]) => name.includes('/') === isForeign)
      .map(([, rights]) => rights)
  }
}

/** The rights of one token, with a cache of recent decisions. */
class CallerRights {
  readonly #call: NameSet
  readonly #calls = new Map<string, boolean>()
  readonly #publish = new TopicTrie<true>({ cachedTopicsMax: DECISIONS_MAX })
  readonly #subscribe: readonly string[]
  readonly #read = new TopicTrie<true>()

  constructor({ call, publish, subscribe }: Rights, included: Included) {
    const named = nameSet(call)
    const more = Object.keys(included).filter((fun) => named.has(fun))
    this.#call = nameSet([...call, ...more.flatMap((fun) => included[fun] ?? [])])
    this.#subscribe = subscribe
    for (const pattern of publish) this.#publish.add(pattern, true)
    for (const pattern of subscribe) this.#read.add(pattern, true)
  }

  mayCall(fun: string): boolean {
    const known = this.#calls.get(fun)
    if (known !== undefined) return known
    const may = this.#call.has(fun)
    if (this.#calls.size === DECISIONS_MAX) this.#calls.clear()
    this.#calls.set(copiedText(fun), may)
    return may
  }

  mayPublish(topic: string): boolean {
    return this.#publish.match(topic).length > 0
  }

  mayRead(pattern: string, isExact: boolean): boolean {
    return isExact ? this.#read.match(pattern).length > 0 : coversPattern(this.#subscribe, pattern)
  }
}

/** Returns the function names that a token's `call` list must include for it to send this frame. */
export function functionsFor({ operation, requests, role }: Frame): readonly string[] {
  // These frames belong to a call that was already admitted.
  if (role === 'rpc-follow' || role === 'rpc-taken' || role === 'rpc-cancel') return []
  if (role !== 'cache-request') return [String(role)]
  if (operation !== 'many') return [`cache_${String(operation)}`]
  const isRead = (request: unknown) => typeof request === 'string'
  const all = Array.isArray(requests) ? requests : []
  return [...(all.some(isRead) ? ['cache_get'] : []), ...(all.every(isRead) ? [] : ['cache_put'])]
}

function demandRead(
  caller: Caller,
  limited: readonly CallerRights[],
  patterns: Subscription['patterns'],
): void {
  for (const { exact, pattern } of patterns)
    if (!limited.every((rights) => rights.mayRead(pattern, exact)))
      throw refusal(caller, `subscribe to ${pattern}`, 'subscribe')
}

function refusal(caller: Caller, what: string, list: keyof Rights): Error {
  const name = knownIdentity(caller)
  return forbidden(
    name === null
      ? `the identity of the caller behind ${caller.remote} cannot be verified, and not every token may ${what}: give the nodes in between peer_auth_tokens, or set token_rights.${UNPROVED}`
      : `${name} may not ${what}: add it to "${list}" in token_rights.${name}`,
  )
}
