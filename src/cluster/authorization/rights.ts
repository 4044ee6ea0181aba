/**
 * Decides what a caller may do. One of the application's users has the rights of their login, and
 * every other caller has those of its token (token-rights.ts).
 */
import { coversName, printable, type User } from '../../core/base/index.ts'
import {
  type Caller,
  forbidden,
  knownUser,
  RelayedUser,
  UNPROVED_USER,
} from '../../core/rpc/index.ts'
import type { RefusalLedger } from '../../core/telemetry/index.ts'
import type { Frame, RpcError, Subscription } from '../../core/wire/index.ts'
import { functionsFor, type TokenRights } from './token-rights.ts'
import type { UserRights } from './user-rights.ts'

interface RightsDeps {
  readonly refusals: Pick<RefusalLedger, 'record'>
  isBuiltin(name: string): boolean
  /** Maps a function to the other functions that the right to call it also grants. */
  readonly includedRights: Readonly<Record<string, readonly string[]>>
}

const NAME_CHARACTERS_SHOWN = 200

/** Each `demand` method throws an `RpcError` with code 403 if the caller lacks the right. */
export class Rights {
  readonly #tokens: TokenRights | undefined
  readonly #deps: RightsDeps
  /** The rights are kept apart from the user, because functions see the user and may log it. */
  readonly #ofUsers = new WeakMap<User, UserRights>()

  /** @param tokens Undefined if no token is restricted. */
  constructor(tokens: TokenRights | undefined, deps: RightsDeps) {
    this.#tokens = tokens
    this.#deps = deps
  }

  /** Gives rights to the callers whose `user` is this very object. */
  grant(user: User, rights: UserRights): void {
    this.#ofUsers.set(user, rights)
  }

  demandCall(caller: Caller, fun: string): void {
    try {
      this.checkCall(caller, fun)
    } catch (error) {
      // The application decides about its users, and their mistakes are no fault of a setting.
      if (knownUser(caller) === undefined)
        this.#deps.refusals.record(
          'call',
          fun,
          'right_missing',
          (error as RpcError).details as string,
        )
      throw error
    }
  }

  /** Like `demandCall`, but it records no refusal. */
  checkCall(caller: Caller, fun: string): void {
    const user = knownUser(caller)
    if (user === undefined) return this.#tokens?.demandCall(caller, fun)
    if (user === UNPROVED_USER)
      throw forbidden(
        'the node that relayed this call of a user has not proved that it is a node: set peer_auth_tokens on all nodes',
      )
    // The entry node has checked the rights of a relayed user.
    if (!(user instanceof RelayedUser) && !this.#mayCall(user, fun))
      throw userRefusal(`call '${fun}'`, 'call')
  }

  demandPublish(caller: Caller, topic: string): void {
    const user = knownUser(caller)
    if (user === undefined) return this.#tokens?.demandPublish(caller, topic)
    if (this.#ofUsers.get(user)?.mayPublish(topic) !== true)
      throw userRefusal(`publish on ${topic}`, 'publish')
  }

  demandSubscribe(caller: Caller, patterns: Subscription['patterns']): void {
    const user = knownUser(caller)
    if (user === undefined) return this.#tokens?.demandSubscribe(caller, patterns)
    for (const { pattern } of patterns)
      if (this.#ofUsers.get(user)?.mayRead(pattern) !== true)
        throw userRefusal(`subscribe to ${pattern}`, 'subscribe')
  }

  /** Checks that the caller may route topics into a queue. */
  demandRoute(caller: Caller, pattern: string): void {
    if (knownUser(caller) !== undefined) throw forbidden('a user may not route topics into a queue')
    this.#tokens?.demandRoute(caller, pattern)
  }

  /** Checks that the caller may send a system's frame, which names no function. */
  demandFrame(caller: Caller, frame: Frame): void {
    const user = knownUser(caller)
    if (user === undefined) return this.#tokens?.demandFrame(caller, frame)
    for (const fun of functionsFor(frame))
      if (!this.#isNamed(user, fun)) throw userRefusal(`call '${fun}'`, 'call')
  }

  #mayCall(user: User, fun: string): boolean {
    if (this.#deps.isBuiltin(fun)) return this.#isNamed(user, fun)
    return coversName(this.#ofUsers.get(user)?.call ?? [], fun)
  }

  /** Returns whether the grant names a built-in function in full. Wildcards do not count. */
  #isNamed(user: User, fun: string): boolean {
    const { includedRights: included } = this.#deps
    return (this.#ofUsers.get(user)?.call ?? []).some(
      (name) => name === fun || (Object.hasOwn(included, name) && included[name]?.includes(fun)),
    )
  }
}

/** @param list The list of the grant that would need another entry. */
export function userRefusal(what: string, list: string): Error {
  return forbidden(
    `this user may not ${printable(what, NAME_CHARACTERS_SHOWN)}: their login does not grant it under "${list}"`,
  )
}
