import type { Login } from 'mpreg'

/**
 * Returns the id of the signed-in user, or undefined. Check your own session here, for example from
 * `login.cookies`. Until you do, only `next dev` admits anyone.
 */
export async function userIdOf(_login: Login) {
  // Some builds for debugging have the NODE_ENV of development too.
  const isDev = process.env.NODE_ENV === 'development' && process.env.__NEXT_DEV_SERVER === '1'
  return isDev ? 'developer' : undefined
}
