/**
 * Results of functions, kept for every caller. The arguments are bound before: however a caller
 * passes them, equal ones give the same key. The function's own authorisation and the hooks of the
 * node have run, too.
 */
import { type OptionRules, optionProblem, optionRules } from '../../../base/index.ts'
import {
  type Call,
  type FunctionOptions,
  type RegisteredFunction,
  RegistrationError,
  type ResultCaching,
  unfollowed,
} from '../../../rpc/index.ts'
import { encodeJson, RawJson } from '../../../wire/index.ts'
import { keyFromData } from '../keys.ts'
import type { NodeCache } from '../node-cache.ts'

const { callback, positiveSeconds, seconds } = optionRules
const OPTIONS: OptionRules<ResultCaching> = {
  ttlSeconds: positiveSeconds,
  staleSeconds: seconds,
  missSeconds: seconds,
  tags: {
    holds: (value) =>
      typeof value === 'function' ||
      (Array.isArray(value) && value.every((tag) => typeof tag === 'string')),
    wanted: 'a list of texts, or a function that returns one',
  },
  key: callback,
}

type Given = (...args: readonly unknown[]) => unknown

/**
 * The function with its results kept as `options.cache` says.
 * @throws RegistrationError
 */
export function withKeptResults(
  fn: RegisteredFunction,
  { cache: caching = {}, withCall = false }: FunctionOptions,
  cache: Pick<NodeCache, 'fetchText'>,
): RegisteredFunction {
  const { invoke, name, versionText } = fn
  const problem = optionProblem(`the cache of function '${name}'`, caching, OPTIONS)
  if (problem !== undefined) throw new RegistrationError(problem, { code: 'invalid_option' })
  const { key, tags = [], ...times } = caching
  if (withCall && key === undefined) {
    throw new RegistrationError(
      `'${name}' sees who calls it (withCall), so its result may differ for equal arguments: let cache.key(call, …) return what it depends on`,
      { code: 'no_cache_key' },
    )
  }
  const tagsOf = typeof tags === 'function' ? (tags as Given) : () => tags

  return {
    ...fn,
    invoke(args, call) {
      const given = withCall ? [call, ...args] : args
      const data = key === undefined ? args.map(presence) : (key as Given)(...given)
      // As JSON first: dates, sets and maps have no members of their own.
      const { identifier, namespace } = keyFromData(name, new RawJson(encodeJson(data)))
      const entry = {
        namespace,
        identifier,
        version: `v${versionText}`,
        tags: tagsOf(...given) as readonly string[],
      }
      const result = cache.fetchText(entry, () => invoke(args, lasting(call)), {
        ...times,
        timeoutMs: call.remainingMs(),
      })
      return result.then((text) => text ?? null)
    },
  }
}

/** An argument that was left out is not one that is null. */
function presence(arg: unknown): readonly unknown[] {
  return arg === undefined ? [] : [arg]
}

/**
 * The call as its function sees it. Others may wait for the result too, so it does not end with the
 * first caller.
 */
function lasting(call: Call): Call {
  const { caller, command, deadlineMs, fun, requestId, version } = call
  return {
    caller,
    command,
    deadlineMs,
    fun,
    requestId,
    version,
    remainingMs: () => call.remainingMs(),
    signal: new AbortController().signal,
    ...unfollowed,
  }
}
