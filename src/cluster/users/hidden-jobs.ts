/** Decides which jobs a user may follow: their own, and those that `canFollow` allows. */

import { ownerOfJob, RPC_CODES, RpcError } from '../../core/wire/index.ts'
import { userRefusal } from '../authorization/index.ts'
import type { FollowedJobs } from './followed-jobs.ts'
import type { TagReader } from './job-tags.ts'
import type { AdmittedLogin } from './logins.ts'

/** The hook is not asked about a text that cannot be the id of a job. */
const JOB_ID = /^[!-~]{1,128}$/

/** What all requests of a user share on one node. */
export interface JobFollowingUser {
  readonly login: AdmittedLogin
  readonly tagsOf: TagReader
  followed(): FollowedJobs
  /** Counts one request, and returns the reason if that exceeds the user's rate. */
  rateRefusal(): string | undefined
}

/** See `NodeUsers.hiddenJobs`. */
export function hiddenJobs(
  follower: JobFollowingUser,
  queue: string,
  ids: readonly string[],
): readonly string[] | Promise<readonly string[]> {
  const { login } = follower
  if (!login.rights.mayFollowJobs(queue)) throw userRefusal(`follow jobs of ${queue}`, 'jobs')
  const others = ids.filter((id) => !isOwnJob(id, login))
  if (others.length === 0 || !login.source.decidesOnJobs) return others
  const invalid = others.filter((id) => !JOB_ID.test(id))
  if (invalid.length > 0) return invalid
  const followed = follower.followed()
  const undecided = [...new Set(others)].filter((id) => !followed.has(queue, id))
  return undecided.length === 0 ? [] : deniedAmong(undecided, queue, follower, followed)
}

export function isOwnJob(id: unknown, { user }: AdmittedLogin): boolean {
  return typeof id === 'string' && ownerOfJob(id)?.id === user.id
}

/**
 * Each job costs the application a call of its hook, so only as many are asked about as the user's
 * rate admits. The client repeats its request, and the answers so far are kept until then.
 */
async function deniedAmong(
  ids: readonly string[],
  queue: string,
  { login, rateRefusal, tagsOf }: JobFollowingUser,
  followed: FollowedJobs,
): Promise<readonly string[]> {
  let limited: string | undefined
  const asked = ids.filter(() => {
    limited ??= rateRefusal()
    return limited === undefined
  })
  const { allowed, unanswered } = await login.source.askAboutJobs(
    login.user,
    { queue, ids: asked, tagsOf },
    followed,
  )
  const denied = [...new Set(asked).difference(new Set([...allowed, ...unanswered]))]
  if (denied.length > 0) return denied
  if (limited !== undefined) throw refusal(RPC_CODES.rateLimited, limited)
  if (unanswered.length === 0) return []
  const why = `the right to follow job ${unanswered[0]} cannot be checked right now: try again later`
  throw refusal(RPC_CODES.overloaded, why)
}

function refusal(code: number, message: string): RpcError {
  return new RpcError({ code, message, details: message })
}
