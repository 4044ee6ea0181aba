/**
 * What the holders of tokens may do: the rules of `token_rights`. A function is named by itself.
 * What clients ask for without one maps to the same table here: frames of systems to calls,
 * publications and subscriptions to topics.
 */
import { copiedText, coversPattern, type NameSet, nameSet, TopicTrie } from '../base/index.ts'
import { type Caller, forbidden, knownIdentity, unprovedCluster } from '../rpc/index.ts'
import { fabricLimits, type Settings, UNPROVED } from '../settings/index.ts'
import type { Frame, Subscription } from '../wire/index.ts'

type Included = Readonly<Record<string, readonly string[]>>
type Rights = Omit<Settings['tokenRights'][string], 'role'>
interface RightsSettings extends Pick<Settings, 'clusterId'> {
  readonly tokenRights: Readonly<Record<string, Rights>>
}

/** Decisions that are kept for each token. */
const DECISIONS_MAX = 1_000

export class TokenRights {
  readonly #clusterId: string
  readonly #byName = new Map<string, CallerRights>()

  /**
   * @param included functions that come with the right to another one, by that one
   * @returns undefined: every token may do all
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

  /** @throws RpcError 403 */
  demandCall(caller: Caller, fun: string): void {
    const limited = this.#limited(caller)
    if (limited !== undefined && !limited.every((rights) => rights.mayCall(fun)))
      throw refusal(caller, `call '${fun}'`, 'call')
  }

  /**
   * Checked where the caller is connected.
   * @throws RpcError 403
   */
  demandPublish(caller: Caller, topic: string): void {
    const rights = this.#own(caller)
    if (rights !== undefined && !rights.mayPublish(topic))
      throw refusal(caller, `publish on ${topic}`, 'publish')
  }

  /**
   * Checked where the caller is connected.
   * @throws RpcError 403
   */
  demandSubscribe(caller: Caller, patterns: Subscription['patterns']): void {
    const rights = this.#own(caller)
    if (rights !== undefined) demandRead(caller, [rights], patterns)
  }

  /**
   * For topics that feed a queue, whose readers get them. Its node may not know the caller.
   * @throws RpcError 403
   */
  demandRoute(caller: Caller, pattern: string): void {
    demandRead(caller, this.#limited(caller) ?? [], [{ pattern, exact: false }])
  }

  /**
   * For a frame of a system, which has no function.
   * @throws RpcError 403
   */
  demandFrame(caller: Caller, frame: Frame): void {
    if (this.#own(caller) === undefined) return
    for (const fun of functionsFor(frame)) this.demandCall(caller, fun)
  }

  #own(caller: Caller): CallerRights | undefined {
    const name = knownIdentity(caller)
    return name === null ? undefined : this.#byName.get(name)
  }

  /**
   * All that must allow it. Nobody knows which token an unproved caller has shown, so it may do
   * what all of them may.
   */
  #limited(caller: Caller): readonly CallerRights[] | undefined {
    const cluster = unprovedCluster(caller)
    if (cluster === undefined) {
      const own = this.#own(caller)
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

/** The rights of one token, with the latest decisions. */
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

/** The names under which `call` lists what a frame asks for. */
function functionsFor({ operation, requests, role }: Frame): readonly string[] {
  // They belong to a call that was admitted.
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
      ? `nobody proves who the caller behind ${caller.remote} is, and not every token may ${what}: update the nodes between, or set token_rights.${UNPROVED}`
      : `${name} may not ${what}: add it to "${list}" in token_rights.${name}`,
  )
}
