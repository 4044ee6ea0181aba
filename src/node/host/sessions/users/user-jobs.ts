/**
 * Checks a user's requests about jobs at the entry node. A job's id names its owner
 * (wire/systems/user-jobs.ts), so the queue does not have to know about users.
 */
import { userRefusal } from '../../../../cluster/authorization/index.ts'
import { type AdmittedLogin, isOwnJob, type NodeUsers } from '../../../../cluster/users/index.ts'
import { forbidden } from '../../../../core/rpc/index.ts'
import {
  type Command,
  encodeJson,
  encodeRpcResponse,
  RawJson,
  type RpcRequest,
  userJobId,
} from '../../../../core/wire/index.ts'
import { EVENTS_QUEUE, unknownOutput } from '../../../../jobs/wire/index.ts'

/** Either the request to run, with the right to call this one function, or the finished answer. */
export type JobDecision =
  { readonly request: RpcRequest; readonly fun: string } | { readonly answer: string }

type Arguments = Command['kwargs']

const JOB_FUNCTIONS = new Set([
  'queue_job_submit',
  'queue_job_status',
  'queue_job_output',
  'queue_job_cancel',
])
const NOT_OWN = 'this user has no job with that id'
/** It does not depend on whether the job exists. */
const HIDDEN = `${NOT_OWN}: use the id of its handle, or allow it with canFollow`
const NO_STRING = 'the id of a job must be a string'
const TRACE_HEADERS = new Set(['baggage', 'traceparent', 'tracestate'])

/**
 * Returns undefined if the request is not about jobs. The user's ordinary rights then apply, which
 * never include a function of the queues. It returns a promise only if `canFollow` is asked.
 * @throws {RpcError} With code 403 if the user may not make the request.
 */
export function decideOnJobs(
  request: RpcRequest,
  login: AdmittedLogin,
  newId: () => string,
  users: Pick<NodeUsers, 'hiddenJobs'>,
): JobDecision | Promise<JobDecision> | undefined {
  const [command] = request.cmds
  // In a request with several commands, an argument could be replaced by a result after this check.
  if (command === undefined || request.cmds.length > 1 || !JOB_FUNCTIONS.has(command.fun))
    return undefined
  const { args, fun, kwargs } = command
  const { queue_name: queue } = kwargs
  if (args.length > 0 || typeof queue !== 'string')
    throw forbidden(`a user must pass the arguments of ${fun} by name`)
  if (fun === 'queue_job_status' || fun === 'queue_job_output') {
    const ids = fun === 'queue_job_output' ? [kwargs.job_id] : listIn(kwargs.job_ids)
    if (!ids.every((id) => typeof id === 'string')) throw forbidden(NO_STRING)
    const hidden = users.hiddenJobs(login, queue, ids)
    const decide = (known: readonly unknown[]) => readingDecision(request, command, known)
    return hidden instanceof Promise ? hidden.then(decide) : decide(hidden)
  }
  demandSubmitRight(queue, login)
  if (fun === 'queue_job_cancel') {
    demandOwn(kwargs.job_id, login)
    if (kwargs.force !== undefined) throw forbidden('a user may not skip the cleanup of a run')
    if (kwargs.token !== undefined) throw forbidden('a user may not act for the parent of a job')
    return { request, fun }
  }
  checkSubmission(kwargs, login)
  const given = kwargs.job_id ?? newId()
  if (typeof given !== 'string') throw forbidden(NO_STRING)
  const owned = {
    ...command,
    kwargs: { ...withTags(kwargs, login), job_id: userJobId(login.user.id, given) },
  }
  return { request: { ...request, cmds: [owned] }, fun }
}

function demandSubmitRight(queue: string, { rights }: AdmittedLogin): void {
  if (queue === EVENTS_QUEUE) throw forbidden('a user may not send events')
  if (!rights.maySubmit(queue)) throw userRefusal(`submit or cancel jobs of ${queue}`, 'submit')
}

/**
 * The jobs of others are reported as unknown, whether or not they exist. An error would also fail
 * the user's own jobs, because a client asks for all jobs of a queue in one request.
 */
function readingDecision(
  request: RpcRequest,
  { fun, name }: Command,
  hidden: readonly unknown[],
): JobDecision {
  if (hidden.length === 0) return { request, fun }
  const isOutput = fun === 'queue_job_output'
  const reports = encodeJson(isOutput ? unknownOutput(HIDDEN) : hidden.map(unknownJob))
  return { answer: encodeRpcResponse(request.u, new Map([[name, reports]]), [], null) }
}

/** Priorities, keys, tags and headers are refused, because they affect the jobs of other users. */
function checkSubmission({ after, options, topic }: Arguments, login: AdmittedLogin): void {
  const { headers, ...others } = (parsed(options) ?? {}) as Arguments
  const [chosen] = [
    ...Object.keys(others),
    ...Object.keys(headers ?? {}).filter((name) => !TRACE_HEADERS.has(name)),
    ...((topic ?? null) === null ? [] : ['topic']),
  ]
  if (chosen !== undefined)
    throw forbidden(`a user may not set '${chosen}' on a job: submit it in a function instead`)
  for (const dependency of listIn(after ?? [])) {
    const { job_id: id, queue_name: queue } = (dependency ?? {}) as Arguments
    if (typeof queue !== 'string' || !login.rights.mayFollowJobs(queue))
      throw userRefusal(`follow jobs of ${queue}`, 'jobs')
    demandOwn(id, login)
  }
}

function withTags(kwargs: Arguments, { tags }: AdmittedLogin): Arguments {
  if (tags === undefined) return kwargs
  return { ...kwargs, options: { ...(parsed(kwargs.options) as object | undefined), tags } }
}

function demandOwn(jobId: unknown, login: AdmittedLogin): void {
  if (!isOwnJob(jobId, login)) throw forbidden(NOT_OWN)
}

function listIn(given: unknown): readonly unknown[] {
  const list = parsed(given)
  if (Array.isArray(list)) return list
  throw forbidden('the jobs must be given as a list')
}

function parsed(given: unknown): unknown {
  return given instanceof RawJson ? given.parse() : given
}

function unknownJob(id: unknown): object {
  return {
    job_id: id,
    state: 'unknown',
    version: 'unknown 0 0',
    attempts: 0,
    progress: [],
    progress_count: 0,
    result: null,
    error: HIDDEN,
    waits_for: [],
  }
}
