/**
 * Sessions of browsers: the token is shown once, and a cookie that no script can read stands for it. They end with the process, with
 * their token, or after half a day.
 */
import { randomBytes } from 'node:crypto'
import type { Clock } from '../../base/index.ts'
import { isLoopback } from '../access.ts'
import { RequestRefusal } from '../errors.ts'
import type { Actor, Credentials } from './actor.ts'

export interface SessionDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  /** That the service listens on. Browsers send cookies to all ports of a host, so each node has a name of its own for its. */
  port(): number
  /** The path that precedes `/mgmt` and `/ui` in the addresses of a browser. Default: none. */
  readonly prefix?: string
  /** `mgmt_allow_insecure`: browsers elsewhere get a cookie over plain HTTP too. */
  readonly allowInsecure: boolean
}

export type Sessions = ReturnType<typeof createSessions>

const LIFE_SECONDS = 12 * 3_600
const SESSIONS_MAX = 1_000
const SECRET_BYTES = 24

export function createSessions({ allowInsecure, clock, port, prefix = '' }: SessionDeps) {
  /** By the secret in the cookie, the oldest first. */
  const sessions = new Map<string, { readonly actor: Actor; readonly untilMs: number }>()
  const cookieName = () => `mpreg_session_${port()}`
  const cookieOf = (secret: string, seconds: number) =>
    `${cookieName()}=${secret}; Path=${prefix}/mgmt; HttpOnly; SameSite=Strict; Max-Age=${seconds}`

  function shown({ cookie = '' }: Pick<Credentials, 'cookie'>): string | undefined {
    const start = `${cookieName()}=`
    const found = cookie.split(';').find((one) => one.trimStart().startsWith(start))
    return found?.trim().slice(start.length)
  }

  return {
    wasShown: (credentials: Pick<Credentials, 'cookie'>): boolean =>
      shown(credentials) !== undefined,
    /** Undefined: none is shown, or it has ended. */
    of(credentials: Pick<Credentials, 'cookie'>): Actor | undefined {
      const secret = shown(credentials)
      const session = secret === undefined ? undefined : sessions.get(secret)
      if (session === undefined || clock.monotonic() >= session.untilMs) return undefined
      return session.actor.isValid?.() === false ? undefined : session.actor
    },
    /** @throws RequestRefusal where the browser would not keep the cookie */
    open(
      holder: Actor,
      { host, origin }: Pick<Credentials, 'host' | 'origin'>,
    ): { readonly actor: Actor; readonly cookie: string } {
      const isLocal = isLocalHost(host)
      const isPlain = origin?.startsWith('http:') === true
      if (!isLocal && isPlain && !allowInsecure) {
        throw new RequestRefusal(
          403,
          'a session needs HTTPS, and this page came over plain HTTP: put a proxy with TLS before this node, or reach it through "ssh -L" as localhost, or set mgmt_allow_insecure',
        )
      }
      for (const [secret, { untilMs }] of sessions) {
        if (sessions.size < SESSIONS_MAX && clock.monotonic() < untilMs) break
        sessions.delete(secret)
      }
      const secret = randomBytes(SECRET_BYTES).toString('base64url')
      const csrfToken = randomBytes(SECRET_BYTES).toString('base64url')
      const actor = { ...holder, csrfToken, key: `session ${csrfToken}` }
      sessions.set(secret, { actor, untilMs: clock.monotonic() + LIFE_SECONDS * 1000 })
      return {
        actor,
        cookie: `${cookieOf(secret, LIFE_SECONDS)}${isLocal || isPlain ? '' : '; Secure'}`,
      }
    },
    /** @returns what removes the cookie */
    end(credentials: Pick<Credentials, 'cookie'>): string {
      const secret = shown(credentials)
      if (secret !== undefined) sessions.delete(secret)
      return cookieOf('', 0)
    },
  }
}

function isLocalHost(host: string | undefined): boolean {
  const name = URL.parse(`http://${host}`)?.hostname ?? ''
  return isLoopback(name) || name.endsWith('.localhost')
}
