/**
 * Carries one of the application's users in the `caller` member of a call's metadata:
 *
 *     "caller":[{"user":"{\"id\":\"ada\"}"}]
 *
 * The user is encoded twice, so that its data cannot be mistaken for other members of the metadata.
 * Only the entry node knows a user's rights, and it checks them before it sends the call.
 */
import type { User } from '../../base/index.ts'

/** A user whose call has arrived from another node. */
export class RelayedUser implements User {
  readonly id: string
  declare readonly data?: unknown

  constructor({ data, id }: User) {
    this.id = id
    if (data !== undefined) this.data = data
  }
}

/**
 * Replaces a user that an untrusted neighbour has named. Such a call is refused. It must not run as
 * an unproved caller, who may have more rights than any user.
 */
export const UNPROVED_USER = new RelayedUser({ id: '' })

/** Returns the `caller` member for a user, with a leading comma. */
export function userMember({ data, id }: User): string {
  return `,"caller":[{"user":${JSON.stringify(JSON.stringify({ id, data }))}}]`
}

/** Reads the first element of a `caller` member, if that element is an object. */
export function userIn({ user: text }: { readonly user?: unknown }): RelayedUser {
  try {
    const user = JSON.parse(text as string) as User
    return typeof user.id === 'string' && user.id !== '' ? new RelayedUser(user) : UNPROVED_USER
  } catch {
    return UNPROVED_USER
  }
}
