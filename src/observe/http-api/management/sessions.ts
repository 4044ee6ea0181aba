/**
 * Browser sessions. The token is presented once, and an HttpOnly cookie stands in for it
 * afterwards. A session ends when its token becomes invalid, or after twelve hours. Unless it is
 * shared, it also ends with the process.
 */

import { randomBytes } from 'node:crypto'
import { type Clock, RecentSet } from '../../../core/base/index.ts'
import { isLoopbackName } from '../access.ts'
import { RequestRefusal } from '../errors.ts'
import type { Actor, Credentials } from './actor.ts'

export interface SessionDeps {
  readonly clock: Clock
  /**
   * Returns the port that the service listens on. It is part of the cookie name, because browsers
   * send cookies to all ports of a host and each node needs its own cookie.
   */
  port(): number
  /**
   * The `mgmt_allow_insecure` setting, which lets remote browsers get a session cookie over plain
   * HTTP.
   */
  readonly allowInsecure: boolean
  /** It is set only if other processes or replicas serve the same address. */
  readonly sharedSessions?: SharedSessions | undefined
}

/**
 * The data that another process needs to adopt a session. That process verifies the token itself.
 */
export interface SharedSession {
  readonly token: string
  readonly csrfToken: string
  /** The expiry time in Unix seconds. */
  readonly endsAt: number
}

/** The sessions of several processes, keyed by the secret in their cookie. No method rejects. */
export interface SharedSessions {
  /** Resolves with false if the session could not be stored. */
  put(secret: string, session: SharedSession): Promise<boolean>
  get(secret: string): Promise<SharedSession | 'unavailable' | undefined>
  /** Resolves with true only for the one caller that has removed the record. */
  remove(secret: string): Promise<boolean>
}

interface Session {
  readonly actor: Actor
  readonly untilMs: number
  /**
   * Whether the session has a shared record. If so, the session ends when that record is removed.
   */
  readonly isShared: boolean
}

export type Sessions = ReturnType<typeof createSessions>

const LIFE_SECONDS = 12 * 3_600
const SESSIONS_MAX = 1_000
const RECHECK_MS = 10_000
const SECRET_BYTES = 24

function sessionCookies({ port, sharedSessions }: SessionDeps) {
  // Replicas may listen on different ports, so they use the one that the browser has asked for.
  const cookieName = (host: string | undefined) =>
    `mpreg_session_${sharedSessions ? (URL.parse(`http://${host}`)?.port ?? '') : port()}`
  return {
    cookieOf: (secret: string, seconds: number, { host, prefix }: Credentials): string =>
      `${cookieName(host)}=${secret}; Path=${prefix}/mgmt; HttpOnly; SameSite=Strict; Max-Age=${seconds}`,
    shown({ cookie = '', host }: Credentials): string | undefined {
      const start = `${cookieName(host)}=`
      const found = cookie.split(';').find((one) => one.trimStart().startsWith(start))
      return found?.trim().slice(start.length)
    },
  }
}

/**
 * Returns a function that reads a session's shared record in the background, unless it has just
 * done so. An event stream sends no request that would reveal a sign-out at another process.
 */
function watchRecord({ clock, sharedSessions }: SessionDeps, secret: string, onGone: () => void) {
  let checkedAtMs = clock.monotonic()
  return (): void => {
    if (clock.monotonic() - checkedAtMs < RECHECK_MS) return
    checkedAtMs = clock.monotonic()
    void sharedSessions?.get(secret).then((shared) => shared ?? onGone())
  }
}

export function createSessions(deps: SessionDeps) {
  const { allowInsecure, clock, sharedSessions } = deps
  /** The sessions by cookie secret, oldest first. */
  const sessions = new Map<string, Session>()
  /** The sessions that were ended here. The store still has them if it was down at that time. */
  const ended = new RecentSet(clock, { keysMax: SESSIONS_MAX, windowMs: LIFE_SECONDS * 1000 })
  const { cookieOf, shown } = sessionCookies(deps)

  function add(
    secret: string,
    holder: Actor,
    csrfToken: string,
    seconds: number,
    isShared: boolean,
  ): Actor {
    for (const [old, { untilMs }] of sessions) {
      if (sessions.size < SESSIONS_MAX && clock.monotonic() < untilMs) break
      sessions.delete(old)
    }
    const untilMs = clock.monotonic() + seconds * 1000
    const recheck = isShared ? watchRecord(deps, secret, () => sessions.delete(secret)) : undefined
    // An event stream keeps its actor, and must end with the session.
    const isValid = (): boolean => {
      recheck?.()
      return sessions.has(secret) && clock.monotonic() < untilMs && holder.isValid?.() !== false
    }
    const actor = { ...holder, csrfToken, isValid, key: `session ${csrfToken}` }
    sessions.set(secret, { actor, untilMs, isShared })
    return actor
  }

  return {
    /**
     * Adopts a session that another process has opened, or drops one that another process has
     * ended.
     * @param holderOf Resolves a token to its actor, or to undefined if the token is invalid.
     */
    async follow(
      credentials: Credentials,
      holderOf: (token: string) => Promise<Actor | undefined>,
    ): Promise<void> {
      const secret = sharedSessions && shown(credentials)
      if (secret === undefined) return
      const shared = await sharedSessions?.get(secret)
      // The dashboard must keep working while the database is down.
      if (shared === 'unavailable') return
      if (shared === undefined && sessions.get(secret)?.isShared) sessions.delete(secret)
      if (shared === undefined || sessions.has(secret)) return
      // During a deploy, the other replicas may know a token that this one does not.
      const holder = await holderOf(shared.token)
      if (ended.has(secret)) await sharedSessions?.remove(secret)
      else if (holder !== undefined)
        add(secret, holder, shared.csrfToken, shared.endsAt - clock.wall(), true)
    },
    wasShown: (credentials: Credentials): boolean => shown(credentials) !== undefined,
    /**
     * Returns the actor of the request's session, or undefined if there is no session cookie or the
     * session has ended.
     */
    of(credentials: Credentials): Actor | undefined {
      const secret = shown(credentials)
      const actor = secret === undefined ? undefined : sessions.get(secret)?.actor
      return actor?.isValid?.() === true ? actor : undefined
    },
    /**
     * Opens a session and returns its actor and the cookie to set.
     * @throws {RequestRefusal} If a remote browser uses plain HTTP and `allowInsecure` is off. The
     *   browser would not store the secure cookie.
     */
    async open(
      holder: Actor,
      credentials: Credentials,
      token?: string,
    ): Promise<{ readonly actor: Actor; readonly cookie: string }> {
      const { host, origin } = credentials
      const isLocal = isLoopbackName(host)
      const isPlain = origin?.startsWith('http:') === true
      if (!isLocal && isPlain && !allowInsecure) {
        throw new RequestRefusal(
          403,
          'a session needs HTTPS, and this page came over plain HTTP: put a proxy with TLS in front of this node, or reach it through "ssh -L" as localhost, or set mgmt_allow_insecure',
        )
      }
      const secret = randomBytes(SECRET_BYTES).toString('base64url')
      const csrfToken = randomBytes(SECRET_BYTES).toString('base64url')
      const endsAt = clock.wall() + LIFE_SECONDS
      const isShared =
        token !== undefined && (await sharedSessions?.put(secret, { token, csrfToken, endsAt }))
      return {
        actor: add(secret, holder, csrfToken, LIFE_SECONDS, isShared === true),
        cookie: `${cookieOf(secret, LIFE_SECONDS, credentials)}${isLocal || isPlain ? '' : '; Secure'}`,
      }
    },
    /**
     * Ends the request's session.
     * @returns The `Set-Cookie` value that removes the cookie.
     */
    async end(credentials: Credentials): Promise<string> {
      const secret = shown(credentials)
      if (secret !== undefined) {
        if (sessions.delete(secret)) ended.add(secret)
        await sharedSessions?.remove(secret)
      }
      return cookieOf('', 0, credentials)
    },
  }
}
