/** Decides which jobs a user may follow: their own, and those that `canFollow` allows. */
import { userRefusal } from '../../authorization/index.ts'
import { ownerOfJob, RPC_CODES, RpcError } from '../../wire/index.ts'
import type { AdmittedLogin } from './logins.ts'

/** The hook is not asked about a text that cannot be the id of a job. */
const JOB_ID = /^[!-~]{1,128}$/

type RateRefusal = (requests: number) => string | undefined

/** See `NodeUsers.hiddenJobs`. */
export function hiddenJobs(
  login: AdmittedLogin,
  queue: string,
  ids: readonly unknown[],
  rateRefusal: RateRefusal,
): readonly unknown[] | Promise<readonly unknown[]> {
  if (!login.rights.mayFollowJobs(queue)) throw userRefusal(`follow jobs of ${queue}`, 'jobs')
  const hidden = ids.filter(
    (id) => !(isOwnJob(id, login) || (isId(id) && login.followed.has(queue, id))),
  )
  const asked = login.source.decidesOnJobs ? [...new Set(hidden.filter(isId))] : []
  if (asked.length === 0) return hidden
  return allowedAmong(asked, login, queue, rateRefusal).then((allowed) =>
    hidden.filter((id) => !allowed.has(id)),
  )
}

export function isOwnJob(id: unknown, { user }: AdmittedLogin): boolean {
  return typeof id === 'string' && ownerOfJob(id)?.id === user.id
}

function isId(id: unknown): id is string {
  return typeof id === 'string' && JOB_ID.test(id)
}

async function allowedAmong(
  ids: readonly string[],
  login: AdmittedLogin,
  queue: string,
  rateRefusal: RateRefusal,
): Promise<ReadonlySet<unknown>> {
  // Each job costs the application a call of its hook.
  const limited = rateRefusal(ids.length)
  if (limited !== undefined) throw refusal(RPC_CODES.rateLimited, limited)
  const { allowed, unanswered } = await login.source.askAboutJobs(login, queue, ids)
  if (unanswered.length === 0) return new Set(allowed)
  const why = `the right to follow job ${unanswered[0]} cannot be checked right now: try again later`
  throw refusal(RPC_CODES.overloaded, why)
}

function refusal(code: number, message: string): RpcError {
  return new RpcError({ code, message, details: message })
}
