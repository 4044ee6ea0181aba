import type { Login } from 'mpreg'
import { isNextDev } from 'mpreg/next'

/**
 * Returns the id of the signed-in user, or undefined. Check your own session here, for example from
 * `login.cookies`. Until you do, only `next dev` admits anyone.
 */
export async function userIdOf(_login: Login) {
  // The first condition removes this login from a production build.
  return process.env.NODE_ENV === 'development' && isNextDev() ? 'developer' : undefined
}
