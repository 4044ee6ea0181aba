/**
 * Answers a user's `queue_run_list` at the entry node, with only the runs that they may follow. The
 * answer has no cursor, and its price in the user's rate is fixed, because either would tell them
 * about the runs of others.
 */
import { UserRights, userRefusal } from '../../../../cluster/authorization/index.ts'
import type { AdmittedLogin, NodeUsers } from '../../../../cluster/users/index.ts'
import { type Env, LinkedList } from '../../../../core/base/index.ts'
import { type RequestSource, resultIn } from '../../../../core/rpc/index.ts'
import {
  type Command,
  decodeRpcRequest,
  encodeJson,
  encodeRpcResponse,
  errorLine,
  RPC_CODES,
  RpcError,
  type RpcRequest,
  workflowQueue,
} from '../../../../core/wire/index.ts'
import {
  hasTags,
  type JobReport,
  type ListedRun,
  type RunPage,
  type RunQuery,
  tagsProblem,
} from '../../../../jobs/wire/index.ts'
import type { AdmittedRequests } from '../admitted-requests.ts'
import type { JobDecision } from './user-jobs.ts'
import { type UserRunQuery, userRunQueryIn } from './user-run-query.ts'

interface Deps {
  readonly env: Env
  readonly users: NodeUsers
  readonly requests: Pick<AdmittedRequests, 'execute'>
}

interface Asker {
  readonly login: AdmittedLogin
  readonly source: RequestSource
  hasEnded(): boolean
}

const LIST = 'queue_run_list'
const STATUS = 'queue_job_status'
const COMMAND = 'list runs'
const LISTS_PER_SECOND = 10
/** How many runs one search examines beyond its limit. */
const FURTHER_RUNS_MAX = 500
const ASKED_AT_ONCE = 16
/** A slow hook is asked about the remaining runs by the next requests. */
const ASKING_MS = 5_000

export function isRunList({ cmds }: RpcRequest): boolean {
  return cmds.length === 1 && cmds[0]?.fun === LIST
}

/** Rejects with an `RpcError` if the request is refused, or cannot be answered now. */
export async function answerRunList(
  deps: Deps,
  request: RpcRequest,
  asker: Asker,
): Promise<JobDecision> {
  const { users } = deps
  const { login } = asker
  const command = request.cmds[0] as Command
  const query = userRunQueryIn(command)
  const queue = workflowQueue(query.workflow)
  if (!login.rights.mayList(queue)) throw userRefusal(`list the runs of ${queue}`, 'list')
  const limited = users.rateRefusal(login, login.limits.requestsPerSecond / LISTS_PER_SECOND)
  if (limited !== undefined) throw refusal(RPC_CODES.rateLimited, limited)
  const search = new UserRunSearch(deps, asker, query)
  const found = await search.newest()
  const reports = await search.reportsOfFailed(found)
  // Like a status, a row has no tags and no details of its error. Tags are not secret, though: the
  // user may filter by any of them.
  const runs = found.map((run) => ({
    ...run,
    tags: {},
    error: users.errors.ofJob({ ...reports.get(run.id), ...run }, queue, run.id),
  }))
  const page = encodeJson({ runs, cursor: null })
  return { answer: encodeRpcResponse(request.u, new Map([[command.name, page]]), [], null) }
}

class UserRunSearch {
  readonly #deps: Deps
  readonly #asker: Asker
  readonly #query: UserRunQuery
  readonly #askUntilMs: number
  readonly #found = new Map<string, ListedRun>()
  #hasSeenRuns = false

  constructor(deps: Deps, asker: Asker, query: UserRunQuery) {
    this.#deps = deps
    this.#asker = asker
    this.#query = query
    this.#askUntilMs = deps.env.clock.monotonic() + ASKING_MS
  }

  /**
   * If the runs of others crowd a search, narrower ones follow, which have indexes of their own:
   * for the tags of the user's grant, and for the runs that the user owns.
   */
  async newest(): Promise<ListedRun[]> {
    const { source, user } = this.#asker.login
    if (!source.decidesOnJobs || !(await this.#search({}))) {
      if (source.decidesOnJobs) await this.#searchGrantedTags()
      await this.#search({ user: user.id })
    }
    if (this.#hasSeenRuns) this.#deps.users.noteList(this.#query.workflow, this.#found.size)
    return [...this.#found.values()].sort(newestFirst).slice(0, this.#query.limit)
  }

  /** A list has only the texts of errors. A report also tells whether users may read them. */
  async reportsOfFailed(runs: readonly ListedRun[]): Promise<Map<string, JobReport>> {
    const ids = runs.filter(({ state }) => state === 'failed').map(({ id }) => id)
    if (ids.length === 0) return new Map()
    const kwargs = { queue_name: workflowQueue(this.#query.workflow), job_ids: ids }
    const reports = await this.#call<JobReport[]>(STATUS, kwargs)
    return new Map(reports.map((report) => [report.job_id, report]))
  }

  async #searchGrantedTags(): Promise<void> {
    const asked = this.#query.tags ?? {}
    const tags = { ...this.#asker.login.tags, ...asked }
    if (!hasTags(asked, tags) && tagsProblem(tags) === undefined) await this.#search({ tags })
  }

  /** Returns false if it has given up before it had enough runs or had seen all. */
  async #search(filter: RunQuery): Promise<boolean> {
    let missing = this.#query.limit
    let cursor: string | undefined
    for (const limit of [missing, FURTHER_RUNS_MAX]) {
      const query: RunQuery = { ...this.#query, ...filter, limit, cursor }
      const page = await this.#call<RunPage>(LIST, { query })
      this.#hasSeenRuns ||= page.runs.length > 0
      for (let at = 0; at < page.runs.length && missing > 0; at += ASKED_AT_ONCE) {
        if (this.#asker.hasEnded()) return true
        const allowed = await this.#allowed(page.runs.slice(at, at + ASKED_AT_ONCE))
        for (const run of allowed) this.#found.set(run.id, run)
        missing -= allowed.length
      }
      if (missing <= 0 || page.cursor === null) return true
      cursor = page.cursor
    }
    return false
  }

  async #allowed(runs: readonly ListedRun[]): Promise<ListedRun[]> {
    const queue = workflowQueue(this.#query.workflow)
    const kept = this.#deps.users.runVerdicts(this.#asker.login)
    const verdicts = await Promise.all(runs.map((run) => kept.of(queue, run, this.#askUntilMs)))
    if (verdicts.includes('unconfirmed'))
      throw refusal(
        RPC_CODES.overloaded,
        'the right to follow these runs cannot be checked right now: try again later',
      )
    return runs.filter((_, at) => verdicts[at] === 'allowed')
  }

  /**
   * The request is a new one, so that no option of the user's can publish its unfiltered result. It
   * does not end with the connection, so a page that closes leaves no failed call.
   */
  async #call<Result>(fun: string, kwargs: object): Promise<Result> {
    const { env, requests, users } = this.#deps
    const { login, source } = this.#asker
    const { connectionId, remote } = source.caller
    const rights = new UserRights({ call: ['queue_job_list', fun] })
    const caller = users.callerOf({ ...login.user }, rights, connectionId ?? '', remote ?? '')
    const cmds = [{ name: COMMAND, fun, kwargs }]
    const text = JSON.stringify({ role: 'rpc', u: env.random.ulid(), cmds })
    const own = { caller, inFlight: new LinkedList<object>(), origin: source.origin }
    const answer = await new Promise<string>((respond) =>
      requests.execute(decodeRpcRequest(JSON.parse(text), text), own, respond),
    )
    try {
      return resultIn(answer, COMMAND) as Result
    } catch (error) {
      throw refusal(RPC_CODES.overloaded, users.errors.hide(errorLine(error)))
    }
  }
}

function newestFirst(a: ListedRun, b: ListedRun): number {
  return b.startedAt - a.startedAt || (a.id < b.id ? 1 : -1)
}

function refusal(code: number, message: string): RpcError {
  return new RpcError({ code, message, details: message })
}
