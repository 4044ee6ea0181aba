/** Reads the query with which a user asks for a list of runs. */
import { optionRules as is, type OptionRules, optionProblem } from '../../../../core/base/index.ts'
import { forbidden } from '../../../../core/rpc/index.ts'
import { type Command, RawJson, RpcError } from '../../../../core/wire/index.ts'
import { JOB_STATES, type RunQuery, tagsProblem } from '../../../../jobs/wire/index.ts'

/** The other filters would let a user search the text of errors, or page through others' runs. */
export interface UserRunQuery extends Pick<RunQuery, 'open' | 'state' | 'tags'> {
  readonly workflow: string
  readonly limit: number
}

const BAD_REQUEST = 400
const LIMIT = { usual: 50, max: 200 }
const RULES: OptionRules<UserRunQuery> = {
  workflow: is.text,
  state: is.wordOf(...JOB_STATES),
  open: is.flag,
  tags: is.object,
  limit: {
    holds: (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= LIMIT.max,
    wanted: `a whole number from 1 to ${LIMIT.max}`,
  },
}

/** @throws {RpcError} With code 400 if the query is invalid, or 403 if it names no workflow. */
export function userRunQueryIn({ args, kwargs }: Command): UserRunQuery {
  const given = args[0] ?? kwargs.query ?? {}
  const query = (given instanceof RawJson ? given.parse() : given) as UserRunQuery
  if (query?.workflow === undefined)
    throw forbidden("this user may not call 'queue_run_list' for all workflows: name a workflow")
  const message = optionProblem("a user's list of runs", query, RULES) ?? filterProblem(query)
  if (message !== undefined) throw new RpcError({ code: BAD_REQUEST, message, details: null })
  return { ...query, limit: query.limit ?? LIMIT.usual }
}

function filterProblem({ tags }: UserRunQuery): string | undefined {
  if (tags === undefined) return undefined
  return Object.keys(tags).length === 0 ? 'give at least one tag, or omit tags' : tagsProblem(tags)
}
