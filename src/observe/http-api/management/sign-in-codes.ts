/**
 * One-time codes that stand in for a token for one minute. A command that has the token opens the
 * browser with such a code, because URLs end up in histories and logs, where a token must not
 * appear.
 */
import { randomBytes } from 'node:crypto'
import type { Clock } from '../../../core/base/index.ts'
import type { Actor } from './actor.ts'
import type { SharedSessions } from './sessions.ts'

export type SignInCodes = ReturnType<typeof createSignInCodes>

const LIFE_SECONDS = 60
const CODES_MAX = 100
const CODE_BYTES = 24

/** No cookie can contain a semicolon, so the record of a code never passes for a session. */
const SHARED_PREFIX = 'code;'

/** @param shared With this, any replica can redeem a code. */
export function createSignInCodes(clock: Clock, shared: SharedSessions | undefined) {
  /** The outstanding codes, oldest first. */
  const codes = new Map<string, { readonly holder: Actor; readonly untilMs: number }>()
  return {
    async issue(
      holder: Actor,
      token: string | undefined,
    ): Promise<{ readonly code: string; readonly lifeSeconds: number }> {
      for (const [code, { untilMs }] of codes) {
        if (codes.size < CODES_MAX && clock.monotonic() < untilMs) break
        codes.delete(code)
      }
      const code = randomBytes(CODE_BYTES).toString('base64url')
      const endsAt = clock.wall() + LIFE_SECONDS
      const isShared =
        token !== undefined &&
        (await shared?.put(SHARED_PREFIX + code, { token, csrfToken: '', endsAt }))
      if (!isShared) codes.set(code, { holder, untilMs: clock.monotonic() + LIFE_SECONDS * 1000 })
      return { code, lifeSeconds: LIFE_SECONDS }
    },
    /** Redeems a code. Returns undefined if it is unknown, already used or expired. */
    take(code: string): Actor | undefined {
      const found = codes.get(code)
      codes.delete(code)
      return found !== undefined && clock.monotonic() < found.untilMs ? found.holder : undefined
    },
    /** Like `take`, for a shared code. It stays valid if this replica does not know its token. */
    async takeShared(
      code: string,
      holderOf: (token: string) => Promise<Actor | undefined>,
    ): Promise<{ readonly holder: Actor; readonly token: string } | undefined> {
      const found = await shared?.get(SHARED_PREFIX + code)
      if (typeof found !== 'object' || clock.wall() >= found.endsAt) return undefined
      const { token } = found
      const holder = await holderOf(token)
      return holder && (await shared?.remove(SHARED_PREFIX + code)) ? { holder, token } : undefined
    },
  }
}
