/** The types with which an application admits its own users. See docs/build/users.md. */

import type { User } from '../../core/base/index.ts'
import { MpregError } from '../../core/wire/index.ts'
import type { UserGrantLists } from '../authorization/index.ts'

type Promised<T> = T | PromiseLike<T>

export interface UserOptions {
  /**
   * Turns a login into a user with rights. It is called for each connection, token renewal and
   * gateway request that presents none of the tokens in the node's settings. To refuse the login,
   * return nothing or throw a {@link LoginRefusedError}. If the hook meets an outage or takes more
   * than eight seconds, the login is refused with 503, and the client tries again. An error that
   * the node does not recognise counts as an outage.
   */
  readonly authenticate?: ((login: Login) => Promised<UserGrant | null | undefined>) | undefined
  /** Accepts JSON Web Tokens as logins. Use either this option or `authenticate`. */
  readonly jwt?: JwtOptions | undefined
  /**
   * Decides whether a user may read a topic that their `subscribe` list does not cover. It is asked
   * each time that they subscribe, also after a reconnect, and never about a pattern with
   * wildcards. Only `true` allows it. If the hook fails, a new subscription is refused for now, and
   * an existing one stays for up to five minutes.
   */
  readonly canSubscribe?: ((user: User, topic: string) => Promised<boolean>) | undefined
  /**
   * Decides whether a user may read the status, the result and the output of a job or a run that is
   * not their own. It is asked only about the queues under `jobs`, `list` and `submit` of their
   * grant, and again at least every 30 seconds while they follow it. Only `true` allows it.
   */
  readonly canFollow?: ((user: User, job: FollowedJob) => Promised<boolean>) | undefined
  /** The limits of each user on each node. */
  readonly userLimits?: UserLimits | undefined
}

/** The job or run that a user asks for. It need not exist, and the user has chosen its id. */
export interface FollowedJob {
  readonly queue: string
  /** The name of the workflow, if the queue is that of one. */
  readonly workflow: string | undefined
  /** The id of its handle. If it has an owner, the id begins with `mpreg-user/`. */
  readonly id: string
  /** The `user` for whom it was started, if there is one. */
  readonly owner: string | undefined
  /** Its tags. They are undefined if the job does not exist. */
  readonly tags?: Readonly<Record<string, string>> | undefined
  /** The key of the event that has started the run. */
  readonly eventKey?: string | undefined
}

/** What a client has presented. When it renews its token, `cookies` and `headers` are empty. */
export interface Login {
  /** The client's `authToken`, or the bearer token of a gateway request. */
  readonly token: string | undefined
  /**
   * The cookies by name. There are none unless the page has the origin of the server or one that is
   * listed in `allowed_origins`, because a browser also sends cookies for the pages of other sites.
   */
  readonly cookies: Readonly<Record<string, string | undefined>>
  /** The request headers, with lower-case names. `cookie` is subject to the same origin check. */
  readonly headers: Readonly<Record<string, string | undefined>>
  /** The IP address of the client. Behind a proxy, set `trusted_proxies`. */
  readonly address: string
}

/** What a user may do. Everything that is not listed is denied. */
export interface UserRightsGrant extends UserGrantLists {
  /** Up to 4,096 characters of JSON, which functions read as `caller.user.data`. */
  readonly data?: unknown
  /** The tags of every job and run that the user submits. A user cannot set tags. */
  readonly tags?: Readonly<Record<string, string>> | undefined
  /** Replaces individual `userLimits` for this user. */
  readonly limits?: UserLimits | undefined
}

export interface UserGrant extends UserRightsGrant {
  /** The id of the user, with up to 256 characters. */
  readonly id: string
  /**
   * When the login ends, as a Date or in Unix seconds. The connection is then closed, unless the
   * client has renewed its token. By default, the login lasts as long as the connection.
   */
  readonly expiresAt?: number | Date | undefined
  /**
   * When the login began, as a Date or in Unix seconds. Without it, a user cannot log in again for
   * as long as {@link Users.revoke} is in force.
   */
  readonly issuedAt?: number | Date | undefined
}

export interface JwtOptions {
  /** The shared secret of tokens that are signed with HMAC. It needs at least 32 bytes. */
  readonly secret?: string | Uint8Array | undefined
  /** The URL of the issuer's public keys, such as `https://…/.well-known/jwks.json`. */
  readonly jwksUrl?: string | undefined
  /** The required `iss` claim. With `jwksUrl`, this option is required. */
  readonly issuer?: string | readonly string[] | undefined
  /** The required `aud` claim. Without this option, a token that names an audience is refused. */
  readonly audience?: string | readonly string[] | undefined
  /**
   * Further claims that a token must have, each with its value or a list of allowed values. Use it
   * if your provider names the application in `azp` or `client_id` instead of `aud`. If `grant`
   * checks that claim, give an empty object.
   */
  readonly claims?:
    | Readonly<Record<string, string | number | boolean | readonly string[]>>
    | undefined
  /** The name of a cookie that holds the token if the client presents none itself. */
  readonly cookie?: string | undefined
  /** Returns the rights of a verified user, whose id is the `sub` claim, or nothing to refuse. */
  readonly grant: (user: JwtUser) => Promised<UserRightsGrant | null | undefined>
}

export interface JwtUser {
  readonly id: string
  readonly claims: Readonly<Record<string, unknown>>
}

export interface UserLimits {
  /** The maximum number of open connections. Default: 32. */
  readonly connectionsMax?: number | undefined
  /** The maximum number of subscribed patterns and presence watches. Default: 256. */
  readonly subscriptionsMax?: number | undefined
  /**
   * The sustained rate of logins, calls, publications and subscriptions. A burst may be twice as
   * large, plus `subscriptionsMax`. Default: 100.
   */
  readonly requestsPerSecond?: number | undefined
}

/**
 * Acts on a user on all nodes of the cluster. The methods take effect at once. They throw an
 * `InvalidOptionError` if an argument is invalid.
 */
export interface Users {
  /**
   * Closes the user's connections. Their clients connect again, and get whatever rights
   * `authenticate` then grants.
   */
  disconnect(userId: string, options?: UserOrderOptions): void
  /**
   * Like `disconnect`, but also refuses the user's logins that were issued until now, or that have
   * no `issuedAt`. Nodes keep this in their storage, if they have one, and tell the nodes that
   * join.
   *
   * Await the result before you issue a new token. Tokens are dated in whole seconds, and those of
   * the current second are refused.
   * @returns A promise that resolves once the revocation is stored and the next second has begun.
   *   While the storage is down, the node keeps trying, and the promise rejects with the code
   *   `not_stored` only if the node stops first. In production without a storage, it rejects with
   *   the code `no_storage`. It is safe to ignore the promise.
   */
  revoke(userId: string, options?: RevokeOptions): Promise<void>
  /**
   * Ends the user's subscriptions and presence watches that overlap a topic or pattern. Change what
   * `canSubscribe` answers first, because the user may subscribe again.
   */
  endSubscriptions(userId: string, pattern: string, options?: UserOrderOptions): void
}

export interface UserOrderOptions {
  /** The reason that the user's clients see. It is cut after 120 characters. */
  readonly reason?: string | undefined
}

export interface RevokeOptions extends UserOrderOptions {
  /** How long the logins are refused. Give the lifetime of your tokens. Default: for good. */
  readonly seconds?: number | undefined
  /**
   * How far the issuer's clock may be ahead of this node's, up to 60. Tokens that are dated this
   * much later are refused too, and the promise resolves this much later. Default: 0.
   */
  readonly clockSkewSeconds?: number | undefined
}

/** Throw this error in `authenticate` or `grant` to tell the client why its login is refused. */
export class LoginRefusedError extends MpregError {
  override readonly name = 'LoginRefusedError'
  readonly code = 'login_refused'
}

/**
 * Throw this error in `authenticate` or `grant` if the login cannot be checked right now. The
 * client sees its message, gets the status 503, and tries again.
 */
export class LoginUnavailableError extends MpregError {
  override readonly name = 'LoginUnavailableError'
  readonly code = 'login_unavailable'
}
