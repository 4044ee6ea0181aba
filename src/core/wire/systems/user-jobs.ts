/**
 * A job that belongs to one of the application's users has the owner in its id:
 * `mpreg-user/ada%40example.org/01J…`. The entry node can therefore check ownership without asking
 * the queue, and two users can never collide on an id that they have chosen.
 */
import type { User } from '../../base/index.ts'
import { InvalidOptionError } from '../errors.ts'

const PREFIX = 'mpreg-user/'
const ID_CHARACTERS_MAX = 128

/**
 * Returns the id of a user's job. An id that already belongs to this user is returned unchanged.
 * @throws {InvalidOptionError} If the result would be too long for a job id.
 */
export function userJobId(userId: string, id: string): string {
  const prefix = `${PREFIX}${encodeURIComponent(userId)}/`
  const full = id.startsWith(prefix) ? id : prefix + id
  if (full.length <= ID_CHARACTERS_MAX) return full
  throw new InvalidOptionError(
    `the id of a user's job contains the user's id, and would have ${full.length} characters instead of at most ${ID_CHARACTERS_MAX}: use a shorter user id or messageId`,
  )
}

/** Returns the text with which the ids of all jobs of a user begin. Browsers do not bundle it. */
export function userJobPrefix(userId: string): string {
  return `${PREFIX}${encodeURIComponent(userId)}/`
}

/** Returns the user that a job belongs to, or undefined if it belongs to none. */
export function ownerOfJob(jobId: string): User | undefined {
  const end = jobId.startsWith(PREFIX) ? jobId.indexOf('/', PREFIX.length) : -1
  if (end <= PREFIX.length) return undefined
  try {
    return { id: decodeURIComponent(jobId.slice(PREFIX.length, end)) }
  } catch {
    return undefined
  }
}
