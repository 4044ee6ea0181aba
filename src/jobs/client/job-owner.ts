/** Applies the option `user` of `submit`, by putting the user into the job's id. */
import type { Random } from '../../core/base/index.ts'
import { InvalidOptionError, ownerOfJob, userJobId } from '../../core/wire/browser.ts'
import type { SubmitOptions } from './job-api.ts'

/** @throws {InvalidOptionError} If the id is too long, or names a user without the option. */
export function withOwner(given: SubmitOptions, random: Pick<Random, 'ulid'>): SubmitOptions {
  if (given.user !== undefined) {
    const { user, ...options } = given
    return { ...options, messageId: userJobId(user, options.messageId ?? random.ulid()) }
  }
  // An id that the application took from a request must not make the job somebody's.
  if (ownerOfJob(given.messageId ?? '') === undefined) return given
  throw new InvalidOptionError("a messageId that begins with mpreg-user/ needs the option 'user'")
}
