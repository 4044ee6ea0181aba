/**
 * Caches the results of a function for all callers. The arguments have already been bound to
 * parameters, so equal arguments give the same key however a caller passes them. The function's own
 * authorization and the node's hooks have also already run.
 */
import { type OptionRules, optionProblem, optionRules } from '../../../core/base/index.ts'
import {
  type Call,
  type EncodingCall,
  type FunctionOptions,
  type RegisteredFunction,
  RegistrationError,
  type ResultCaching,
  unfollowed,
} from '../../../core/rpc/index.ts'
import { encodeJson, RawJson } from '../../../core/wire/index.ts'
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
    wanted: 'a list of strings, or a function that returns one',
  },
  key: callback,
}

type Given = (...args: readonly unknown[]) => unknown

/**
 * Wraps a function so that its results are cached according to `options.cache`.
 * @throws {RegistrationError} If an option is invalid, or the function uses `withCall` without
 *   `cache.key`.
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
      // Encode the data as JSON first, because dates, sets and maps have no properties of their own
      // to hash.
      const text = encodeJson((call as EncodingCall).encodeValue?.(data) ?? data)
      const { identifier, namespace } = keyFromData(name, new RawJson(text))
      const entry = {
        namespace,
        identifier,
        version: `v${versionText}`,
        tags: tagsOf(...given) as readonly string[],
      }
      const result = cache.fetchText(entry, () => invoke(args, detachedCall(call)), {
        ...times,
        timeoutMs: call.remainingMs(),
      })
      return result.then((text) => text ?? null)
    },
  }
}

/** Wraps an argument so that an omitted argument and null give different keys. */
function presence(arg: unknown): readonly unknown[] {
  return arg === undefined ? [] : [arg]
}

/**
 * Returns the call that the cached function receives. It is not aborted when the first caller
 * cancels, because other callers may be waiting for the result.
 */
function detachedCall(call: Call): Call {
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
