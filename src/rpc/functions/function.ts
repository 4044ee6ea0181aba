/** Builds the functions that the registry holds from what a user passes to `register`. */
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
import type { Call } from '../call.ts'
import { isGenerator, yielding } from './generator-functions.ts'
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

/** Which calls of a function get a result that is there already. */
export interface ResultCaching {
  /** How long a result is fresh. Default: for ever. */
  readonly ttlSeconds?: number | undefined
  /**
   * How long after that the old result is still returned, while a new one is computed. Default: 0.
   */
  readonly staleSeconds?: number | undefined
  /** How long a result of null is kept. Default: 10, at most `ttlSeconds`. */
  readonly missSeconds?: number | undefined
  /**
   * By which results are removed together: `node.cache.invalidate('tag=NAME')`. A function gets
   * what the called one gets.
   */
  readonly tags?: readonly string[] | ((...args: never[]) => readonly string[]) | undefined
  /**
   * Returns what the result depends on; it gets what the called function gets. Default: the
   * arguments.
   */
  readonly key?: ((...args: never[]) => unknown) | undefined
}

export interface FunctionOptions {
  /** Global id of the function; default: its name. */
  readonly functionId?: string | undefined
  /** `MAJOR[.MINOR[.PATCH]]`, default `1.0.0`. */
  readonly version?: string | undefined
  /**
   * Resources (data sets, GPUs) a call may require; the command's `locs` must all be among them.
   */
  readonly resources?: Iterable<string> | undefined
  /** Default: the name up to its last dot. */
  readonly namespace?: string | undefined
  readonly tags?: Iterable<string> | undefined
  /** How far the function is announced: `local`, `zone` (default), `region`, `global`. */
  readonly scope?: 'local' | 'zone' | 'region' | 'global' | undefined
  readonly capabilities?: Iterable<string> | undefined
  readonly doc?: DocInit | undefined
  readonly examples?: readonly ExampleInit[] | undefined
  /**
   * Parameters in order, each a type word, a JSON Schema or a Standard Schema (zod, valibot,
   * arktype); a call that does not fit them is refused. Without this, the names are read from the
   * function's source and JavaScript's rules hold: a missing argument is `undefined`, a surplus one
   * is ignored.
   */
  readonly params?: Readonly<Record<string, ParameterInit>> | undefined
  /** Documents the result, which is not checked. */
  readonly returns?: TypeInit | undefined
  /**
   * Pass the running call (signal, deadline, caller) as first argument. Not for worker functions.
   */
  readonly withCall?: boolean | undefined
  /**
   * Arguments arrive as `RawJson` where only their text is faithful (`1.0`, integers beyond 64-bit
   * floats); the function passes them on. Not for worker functions.
   */
  readonly raw?: boolean | undefined
  /** The `this` of a method. A bound function would hide the names of its parameters. */
  readonly thisArg?: object | undefined
  /** Who may call: false answers 403. */
  readonly authorize?:
    | ((call: Call, args: readonly unknown[]) => boolean | Promise<boolean>)
    | undefined
  /**
   * Keeps results in the cache of the node, for all callers and for all nodes that have the
   * function. A function with `withCall` needs `key` there.
   */
  readonly cache?: ResultCaching | undefined
}

/** JavaScript accepts a string as a list of characters; its author means a list of names. */
function namesOf(given: Iterable<string> | undefined): Iterable<string> | undefined {
  return typeof given === 'string' ? listedNames(given) : given
}

const { anything, anyText, callback, flag, object, text, wordOf } = optionRules
const names = {
  holds: (value: unknown) =>
    typeof value === 'string' ||
    (typeof value === 'object' && value !== null && Symbol.iterator in value),
  wanted: 'a list of texts',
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
 * @param target a function, or a way to run one that lives elsewhere
 * @param digest see {@link buildSpec}
 * @throws RegistrationError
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
  const version = versionOf(name, options.version ?? '1.0.0')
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
    authorize: options.authorize,
    invoke: typeof target === 'function' ? invoker(target, options) : target.invoke,
    watch: undefined,
    ended: 0,
  }
}

/**
 * The parameters besides the running call. A function with rest parameters receives the running
 * call among them.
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
