/**
 * Validates the arguments that applications pass to a client. Invalid options are rejected before
 * anything is sent.
 */

import {
  defaultsRule,
  optionRules as is,
  type OptionRule,
  type OptionRules,
  optionProblem,
  type WatchPresenceOptions,
} from '../base/index.ts'
import { InvalidOptionError } from '../wire/browser.ts'
import type { Contract } from './contract/contract.ts'
import type {
  CallOptions,
  ClientOptions,
  ClusterCallOptions,
  RequestOptions,
  StreamOptions,
} from './options.ts'
import type { SubscribeOptions } from './topics/subscription.ts'

export type Rules = Readonly<Record<string, OptionRule>>

export const contractRule: OptionRule = {
  holds: (value) => typeof (value as Partial<Contract> | null)?.createChecks === 'function',
  wanted: 'what defineContract returns',
}

export const CONNECTION_RULES = {
  authToken: {
    holds: (value: unknown) => typeof value === 'string' || typeof value === 'function',
    wanted: 'a string or a function',
  },
  tokenInUrl: is.flag,
  apiKey: is.anyText,
  tls: is.object,
  timeoutMs: is.milliseconds,
  connectTimeoutMs: is.milliseconds,
  pendingMax: is.count,
  raiseRemoteFailures: is.flag,
  withholdErrorMessages: is.flag,
  logDebugScopes: is.texts,
  env: is.object,
  program: is.object,
  release: is.text,
  callGraph: is.flag,
  tracer: is.object,
  contract: contractRule,
  defaults: defaultsRule,
} as const
/** The call options of a cluster client are accepted too. A single-node client ignores them. */
const CALL: OptionRules<ClusterCallOptions & CallOptions> = {
  kwargs: is.object,
  locs: is.texts,
  functionId: is.text,
  versionConstraint: is.text,
  targetCluster: is.text,
  routingTopic: is.text,
  timeoutMs: is.milliseconds,
  signal: is.abortSignal,
  waitFor: is.object,
  id: is.text,
  idempotent: is.flag,
  ingress: is.texts,
}
const CONNECT = {
  ...CONNECTION_RULES,
  url: is.text,
  reconnect: is.flag,
  failFast: is.flag,
  onState: is.callback,
} satisfies OptionRules<ClientOptions>
export const SUBSCRIBE_RULES = {
  backlogSeconds: is.seconds,
  onGap: is.callback,
  onLost: is.callback,
  presence: is.anything,
  queueMax: is.count,
} satisfies OptionRules<SubscribeOptions & { queueMax?: number }>
const RULES = {
  call: CALL,
  stream: {
    ...CALL,
    partsMax: is.count,
    onProgress: is.callback,
  } satisfies OptionRules<ClusterCallOptions & StreamOptions>,
  request: {
    returnIntermediateResults: is.flag,
    intermediateResultCallbackTopic: is.text,
    includeExecutionSummary: is.flag,
    debugMode: is.flag,
    id: is.text,
    timeoutMs: is.milliseconds,
    signal: is.abortSignal,
    idempotent: is.flag,
  } satisfies OptionRules<RequestOptions & { idempotent?: boolean }>,
  subscribe: SUBSCRIBE_RULES,
  watchPresence: { onLost: is.callback } satisfies OptionRules<WatchPresenceOptions>,
  publishWithReply: {
    headers: is.anything,
    timeoutMs: is.milliseconds,
  } satisfies OptionRules<{ headers?: object; timeoutMs?: number }>,
} as const satisfies Record<string, Rules>

/** @throws {InvalidOptionError} If an option is missing, unknown or invalid. */
export function checkOptions(where: keyof typeof RULES | 'connect', given: object): void {
  if (where === 'connect') checkConnectOptions(given)
  else checkByRules(where, given, RULES[where])
}

/** The lite client calls this directly, so that its bundle omits the rules of other methods. */
export function checkConnectOptions(given: object): void {
  requireOption('connect', given, 'url', 'the URL of a node, such as ws://127.0.0.1:10000')
  checkByRules('connect', given, CONNECT)
}

/** @throws {InvalidOptionError} If an option is unknown or invalid. */
export function checkByRules(where: string, given: object, rules: Rules): void {
  const problem = optionProblem(where, given, rules)
  if (problem !== undefined) throw new InvalidOptionError(problem)
}

/**
 * @param wanted Describes the option in the error message.
 * @throws {InvalidOptionError} If the option is missing.
 */
export function requireOption(where: string, given: object, name: string, wanted: string): void {
  if (!(given as Readonly<Record<string, unknown>> | undefined)?.[name])
    throw new InvalidOptionError(`${where} needs ${wanted}`)
}

/**
 * Combines the arguments of `connect` into one options object.
 * @param second JavaScript applications may pass options as a second argument, as they do with
 *   other client libraries. Ignoring it would drop a token or TLS settings.
 */
export function connectOptions(target: string | ClientOptions, second: unknown): ClientOptions {
  const options = typeof target === 'string' ? { url: target } : target
  return is.object.holds(second) ? { ...(second as object), ...options } : options
}

/**
 * @param what Describes the argument in the error message, such as "the name of a function".
 * @throws {InvalidOptionError} If the argument is not a non-empty string.
 */
export function checkName(what: string, given: unknown): void {
  if (typeof given !== 'string' || given === '')
    throw new InvalidOptionError(`${what} must be a non-empty string, got ${String(given)}`)
}

/** @throws {InvalidOptionError} If the function name is not a non-empty string. */
export function checkFunctionName(given: unknown): void {
  if (typeof given === 'object' && given !== null)
    throw new InvalidOptionError(
      "the options of a call come before the name of the function: callWith({ timeoutMs: 500 }, 'add', 1, 2)",
    )
  checkName('the name of a function', given)
}

/**
 * @throws {InvalidOptionError} If the argument is not an array of commands that each have a name
 *   and a function.
 */
export function checkCommands(given: unknown): void {
  if (!Array.isArray(given))
    throw new InvalidOptionError(`the commands of a request must be a list, got ${typeof given}`)
  for (const { fun, name } of given as readonly Readonly<Record<string, unknown>>[]) {
    checkName('the name of a command', name)
    checkName(`the function of command '${name}'`, fun)
  }
}

/**
 * Checks topic patterns. An empty pattern is valid, but matches no topic that can be published.
 * @throws {InvalidOptionError} If the argument is neither a string nor a list of strings.
 */
export function checkPatterns(given: unknown): void {
  if (given !== '' && !is.textOrTexts.holds(given))
    throw new InvalidOptionError(`topic patterns must be ${is.textOrTexts.wanted}`)
}

/** @throws {InvalidOptionError} If the argument is not a function. */
export function checkCallback(what: string, given: unknown): void {
  if (typeof given !== 'function')
    throw new InvalidOptionError(`${what} must be a function, got ${typeof given}`)
}
