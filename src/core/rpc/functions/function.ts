/**
 * Builds the registry's function records from the arguments that an application passes to
 * `register`.
 */
import {
  formatVersion,
  isStandardSchema,
  listedNames,
  type OptionRules,
  optionProblem,
  optionRules,
  parseVersion,
  type Version,
} from '../../base/index.ts'
import { encodeJson, RawJson } from '../../wire/index.ts'
import type { Call, EncodingCall, RunningCall } from '../call.ts'
import { safeWithArguments } from './authorize.ts'
import {
  declaredParameters,
  type Parameter,
  type ParameterInit,
  parametersOf,
  signatureOf,
} from './parameters.ts'
import { type Invoke, type RegisteredFunction, RegistrationError } from './registry.ts'
import { buildSpec, type DocInit, type ExampleInit, type RpcSpec } from './spec.ts'
import { type TypeInit, typeSpecOf } from './type-spec.ts'

/** The version of a function that is registered without one. */
export const DEFAULT_VERSION = '1.0.0'

/** Controls when calls of a function get a cached result instead of running the function. */
export interface ResultCaching {
  /** How long a result stays fresh. By default it never expires. */
  readonly ttlSeconds?: number | undefined
  /**
   * How long after `ttlSeconds` the stale result is still returned while a new one is computed.
   * Defaults to 0.
   */
  readonly staleSeconds?: number | undefined
  /** How long a null result is cached. Defaults to 10 seconds, and is capped at `ttlSeconds`. */
  readonly missSeconds?: number | undefined
  /**
   * Tags for invalidating results together, with `node.cache.invalidate('tag=NAME')`. If this is a
   * function, it receives the same arguments as the cached function.
   */
  readonly tags?: readonly string[] | ((...args: never[]) => readonly string[]) | undefined
  /**
   * Computes the cache key, by returning the values that the result depends on. It receives the
   * same arguments as the cached function. By default the arguments themselves are the key.
   */
  readonly key?: ((...args: never[]) => unknown) | undefined
}

export interface FunctionOptions {
  /** The global id of the function. Defaults to its name. */
  readonly functionId?: string | undefined
  /** The version of the function, as `MAJOR[.MINOR[.PATCH]]`. Defaults to `1.0.0`. */
  readonly version?: string | undefined
  /**
   * The resources that the function offers, such as data sets or GPUs. A call reaches the function
   * only if all of its `locs` are among them.
   */
  readonly resources?: Iterable<string> | undefined
  /** The namespace of the function. Defaults to its name up to the last dot. */
  readonly namespace?: string | undefined
  readonly tags?: Iterable<string> | undefined
  /** How widely the function is announced: `local`, `zone` (default), `region` or `global`. */
  readonly scope?: 'local' | 'zone' | 'region' | 'global' | undefined
  readonly capabilities?: Iterable<string> | undefined
  readonly doc?: DocInit | undefined
  readonly examples?: readonly ExampleInit[] | undefined
  /**
   * The parameters in order, each given as a type name, a JSON Schema or a Standard Schema (zod,
   * valibot, arktype). A call that does not match them is refused.
   *
   * Without this option, the names are read from the function's source and JavaScript's rules
   * apply: a missing argument is `undefined`, and an extra one is ignored.
   */
  readonly params?: Readonly<Record<string, ParameterInit>> | undefined
  /** The type of the result. It serves only as documentation, and the result is not validated. */
  readonly returns?: TypeInit | undefined
  /**
   * Whether to pass the running call (signal, deadline, caller) as the first argument. This is not
   * available for worker functions.
   */
  readonly withCall?: boolean | undefined
  /**
   * Whether arguments that parsing would change (`1.0`, or integers too large for a 64-bit float)
   * arrive as `RawJson`. This is meant for functions that pass their arguments on, and is not
   * available for worker functions.
   */
  readonly raw?: boolean | undefined
  /**
   * The `this` value for a method. Use it instead of `bind`, because a bound function hides the
   * names of its parameters.
   */
  readonly thisArg?: object | undefined
  /**
   * Decides whether a call is allowed. If it returns false, the caller gets a 403 error. Declare it
   * as `(call)` or `(call, args)`. A wrapper that hides its parameters may be asked twice.
   */
  readonly authorize?:
    | ((call: Call, args: readonly unknown[]) => boolean | Promise<boolean>)
    | undefined
  /**
   * Caches results in the node's cache, where all callers and all nodes that have the function
   * share them. A function that uses `withCall` must also set `cache.key`.
   */
  readonly cache?: ResultCaching | undefined
}

/**
 * Treats a string as a list of names. JavaScript would iterate over its characters, which is never
 * what the caller means.
 */
function namesOf(given: Iterable<string> | undefined): Iterable<string> | undefined {
  return typeof given === 'string' ? listedNames(given) : given
}

const { anything, anyText, callback, flag, object, text, wordOf } = optionRules
const names = {
  holds: (value: unknown) =>
    typeof value === 'string' ||
    (typeof value === 'object' && value !== null && Symbol.iterator in value),
  wanted: 'a list of strings',
}

const OPTIONS: OptionRules<FunctionOptions> = {
  functionId: text,
  version: text,
  resources: names,
  namespace: anyText,
  tags: names,
  scope: wordOf('local', 'zone', 'region', 'global'),
  capabilities: names,
  doc: anything,
  examples: names,
  params: object,
  returns: anything,
  withCall: flag,
  raw: flag,
  thisArg: object,
  authorize: callback,
  cache: object,
}

type AnyFunction = (...args: never[]) => unknown

/**
 * Validates a registration and builds its record.
 * @param target A function, or an invoker for a function that runs elsewhere.
 * @param digest See {@link buildSpec}.
 * @throws {RegistrationError} If the name, the version or an option is invalid.
 */
export function describeFunction(
  name: string,
  target: AnyFunction | { readonly invoke: Invoke },
  options: FunctionOptions,
  digest: (spec: Omit<RpcSpec, 'spec_digest'>) => string,
): RegisteredFunction {
  if (typeof name !== 'string' || name.trim() === '')
    throw new RegistrationError(`A function needs a name, got ${JSON.stringify(name)}`, {
      code: 'invalid_name',
    })
  const problem = optionProblem(`function '${name}'`, options, OPTIONS)
  if (problem !== undefined) throw new RegistrationError(problem, { code: 'invalid_option' })
  if (typeof target !== 'function') refuseLocalOptions(name, options)
  else if (options.cache !== undefined && isGenerator(target)) {
    throw new RegistrationError(
      `${name}: the cache keeps whole results, and this function yields; leave out 'cache', or return the result`,
      {
        code: 'invalid_option',
      },
    )
  }
  const version = versionOf(name, options.version ?? DEFAULT_VERSION)
  const versionText = formatVersion(version)
  const functionId = options.functionId ?? name
  const resources = new Set(namesOf(options.resources))
  const namespace = options.namespace ?? name.slice(0, Math.max(0, name.lastIndexOf('.')))
  const scope = options.scope ?? 'zone'
  const tags = [...new Set(namesOf(options.tags))].sort()
  const source = typeof target === 'function' ? parametersOf(target) : undefined
  const own = options.withCall === true ? withoutCall(source) : source
  const parameters = options.params === undefined ? own : declaredParameters(options.params, own)
  const spec = buildSpec(
    {
      identity: { name, function_id: functionId, version: versionText },
      namespace,
      parameters: parameters ?? [],
      returns: typeSpecOf(options.returns),
      resultSchema: isStandardSchema(options.returns) ? options.returns : undefined,
      doc: options.doc,
      resources: [...resources],
      tags,
      scope,
      capabilities: [...new Set(namesOf(options.capabilities))],
      examples: options.examples ?? [],
    },
    digest,
  )
  return {
    name,
    functionId,
    version,
    versionText,
    resources,
    namespace,
    tags,
    scope,
    spec,
    signature: signatureOf(name, parameters, options.params !== undefined),
    raw: options.raw ?? false,
    latestMs: 0,
    authorize: options.authorize && safeWithArguments(options.authorize),
    invoke: typeof target === 'function' ? invoker(target, options) : target.invoke,
    ended: 0,
  }
}

/**
 * Returns the parameters without the one for the running call. A function that has only a rest
 * parameter receives the running call as its first element.
 */
function withoutCall(own: readonly Parameter[] | undefined): readonly Parameter[] | undefined {
  return own?.[0]?.kind === 'var_positional' ? own : own?.slice(1)
}

function refuseLocalOptions(name: string, { withCall, raw }: FunctionOptions): void {
  if (withCall !== true && raw !== true) return
  const option = withCall === true ? 'withCall' : 'raw'
  throw new RegistrationError(
    `${name}: a worker function gets plain copies of its arguments and no call; leave out '${option}', or register the function itself`,
    { code: 'invalid_option' },
  )
}

function versionOf(name: string, text: string): Version {
  try {
    return parseVersion(text)
  } catch (error) {
    throw new RegistrationError(`${name}: ${(error as Error).message}`, {
      code: 'invalid_version',
      cause: error,
    })
  }
}

function invoker(fn: AnyFunction, { thisArg, withCall }: FunctionOptions): Invoke {
  const callable = (thisArg === undefined ? fn : fn.bind(thisArg)) as (
    ...args: unknown[]
  ) => unknown
  const invoke: Invoke = withCall
    ? (args, call) => callable(call, ...args)
    : (args) => callable(...args)
  return isGenerator(fn) ? yielding(invoke) : invoke
}

/**
 * The size limit of the yielded values that are collected for a caller that is not streaming. This
 * is about as much as one answer can carry.
 */
const LIST_CHARACTERS_MAX = 16 * 1024 * 1024

/**
 * Returns whether a function is declared as `function*` or `async function*`. Each value that it
 * yields is a partial result, and its return value is the final result.
 */
function isGenerator(fn: unknown): boolean {
  return /^\[object (?:Async)?GeneratorFunction\]$/.test(Object.prototype.toString.call(fn))
}

/**
 * Wraps a generator so that it runs to completion, as fast as its caller consumes the parts. A
 * caller that is not streaming gets the function's return value or, if it returns nothing, an array
 * of all the values it yielded.
 */
function yielding(invoke: Invoke): Invoke {
  return async (args, call) => {
    const steps = invoke(args, call) as AsyncGenerator | Generator
    const isFollowed = (call as RunningCall).reporter?.takesParts === true
    const { stripPart } = call as EncodingCall
    const list: RawJson[] = []
    let characters = 0
    try {
      for (;;) {
        const step = await steps.next()
        if (step.done === true) {
          const hasOnlyParts = step.value === undefined
          Object.assign(call, { hasOnlyParts })
          return hasOnlyParts && !isFollowed ? list : step.value
        }
        const part: unknown = await step.value
        call.signal.throwIfAborted()
        if (isFollowed) {
          await call.report(part)
          continue
        }
        const text = encodeJson(stripPart === undefined ? part : await stripPart(part))
        characters += text.length
        if (characters > LIST_CHARACTERS_MAX) {
          throw new RangeError(
            `'${call.fun}' yields more than ${LIST_CHARACTERS_MAX / 2 ** 20} MiB, too much for one answer; call it with stream()`,
          )
        }
        list.push(new RawJson(text))
      }
    } finally {
      await steps.return(undefined)
    }
  }
}
