/**
 * Validates the arguments that applications pass to a client. Invalid options are rejected before
 * anything is sent.
 */

import {
  IS_BROWSER_BUILD,
  optionRules as is,
  type OptionRule,
  type OptionRules,
  optionProblem,
  type WatchPresenceOptions,
} from '../base/index.ts'
import { InvalidOptionError, STEP_LIMIT_RULES } from '../wire/browser.ts'
import type { CallOptions, ClientOptions, RequestOptions, StreamOptions } from './api.ts'
import type { CachePutOptions } from './cache/cache-api.ts'
import type { ClusterCallOptions, ClusterClientOptions } from './cluster/cluster-api.ts'
import type { Contract } from './contract/contract.ts'
import type { ConsumeBatchOptions } from './queue/batch-consumer.ts'
import type { ConsumeOptions } from './queue/consumer-api.ts'
import type { JobCancelOptions, JobWaitOptions, SubmitOptions } from './queue/job-api.ts'
import type { RouteOptions, ScheduleOptions } from './queue/management-api.ts'
import type { SendOptions } from './queue/queue-sender.ts'
import { runnerOf } from './queue/transaction-forms.ts'
import type { SubscribeOptions } from './topics/subscription.ts'
import type {
  RunRequestOptions,
  StartOptions,
  StartOrSignalOptions,
  WorkflowScheduleOptions,
} from './workflows/start-api.ts'
import type {
  ChildOptions,
  StepOptions,
  WaitOptions,
  WorkflowOptions,
} from './workflows/workflow-api.ts'

export const contractRule: OptionRule = {
  holds: (value) => typeof (value as Partial<Contract> | null)?.createChecks === 'function',
  wanted: 'what defineContract returns',
}

const connection = {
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
  logDebugScopes: is.texts,
  env: is.object,
  program: is.object,
  release: is.text,
  callGraph: is.flag,
  tracer: is.object,
  contract: contractRule,
  defaults: { holds: (value: unknown) => value === null || value === '0.6', wanted: "'0.6'" },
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
const CONSUME: OptionRules<ConsumeOptions> = {
  concurrency: is.count,
  retryDelaySeconds: is.finiteSeconds,
  backoff: is.callback,
  timeoutMs: is.positiveMilliseconds,
  signal: is.abortSignal,
  onError: is.callback,
  onFailed: is.callback,
}

const transaction: OptionRule = {
  holds: (value) => runnerOf(value) !== undefined,
  wanted: `${IS_BROWSER_BUILD ? '' : 'the transaction of your library, or '}an object with query(text, values) or sql(parts, ...values); not a pool`,
}
const SEND: OptionRules<SendOptions> = {
  topic: is.text,
  priority: is.anything,
  delaySeconds: is.finiteSeconds,
  orderKey: is.text,
  replaceKey: is.text,
  fairKey: is.text,
  transaction,
  headers: is.object,
  messageId: is.text,
}

const SUBMIT = {
  ...SEND,
  user: is.text,
  after: is.list,
  onDependencyFailure: is.wordOf('fail', 'run', 'wait'),
} satisfies OptionRules<SubmitOptions>

const EACH_RUN = {
  user: is.text,
  priority: is.anything,
  delaySeconds: is.finiteSeconds,
  fairKey: is.text,
  headers: is.object,
  timeoutMs: is.positiveMilliseconds,
}
const START = { id: is.text, ...EACH_RUN }

const RULES = {
  connect: {
    ...connection,
    url: is.text,
    reconnect: is.flag,
    failFast: is.flag,
    onState: is.callback,
  } satisfies OptionRules<ClientOptions>,
  connectCluster: {
    ...connection,
    seeds: is.textOrTexts,
    refreshIntervalMs: is.milliseconds,
    failureCooldownMs: is.milliseconds,
    balancing: is.wordOf('adaptive', 'least_connections'),
    latencyWeight: is.amount,
    errorWeight: is.amount,
    healthStaleMs: is.milliseconds,
    preferredRegion: is.anyText,
    preferredUrls: is.texts,
    summaryRedirect: {
      holds: (value) => typeof value === 'boolean' || is.object.holds(value),
      wanted: 'true, false or an object',
    },
  } satisfies OptionRules<ClusterClientOptions>,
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
  subscribe: {
    backlogSeconds: is.seconds,
    onGap: is.callback,
    onLost: is.callback,
    presence: is.anything,
    queueMax: is.count,
  } satisfies OptionRules<SubscribeOptions & { queueMax?: number }>,
  watchPresence: { onLost: is.callback } satisfies OptionRules<WatchPresenceOptions>,
  publishWithReply: {
    headers: is.anything,
    timeoutMs: is.milliseconds,
  } satisfies OptionRules<{ headers?: object; timeoutMs?: number }>,
  consume: CONSUME,
  consumeBatch: {
    ...CONSUME,
    size: is.count,
    waitMs: is.milliseconds,
  } satisfies OptionRules<ConsumeBatchOptions>,
  send: SEND,
  submit: SUBMIT,
  job: { ...SUBMIT, detached: is.flag },
  cancel: { force: is.flag } satisfies OptionRules<JobCancelOptions>,
  result: {
    signal: is.abortSignal,
    timeoutMs: is.milliseconds,
  } satisfies OptionRules<JobWaitOptions>,
  workflow: {
    concurrency: is.count,
    steps: is.object,
    queue: is.object,
    cancellation: is.wordOf('stop', 'unwind'),
    exactTypes: is.flag,
    onError: is.callback,
    onFailed: is.callback,
    onCancelled: is.callback,
  } satisfies OptionRules<WorkflowOptions>,
  start: { ...START, replaceKey: is.text, transaction } satisfies OptionRules<StartOptions>,
  startOrSignal: {
    ...START,
    replaceKey: is.text,
    signal: is.text,
    value: is.anything,
    signalId: is.text,
  } satisfies OptionRules<StartOrSignalOptions>,
  'workflows.schedule': {
    cron: is.text,
    timeZone: is.text,
    input: is.anything,
    ...EACH_RUN,
    replaceKey: is.text,
    // Release 0.5.0 took these too, although its types lacked them.
    topic: is.text,
    orderKey: is.text,
  } satisfies OptionRules<WorkflowScheduleOptions & Omit<ScheduleOptions, 'payload'>>,
  child: { ...START, detached: is.flag } satisfies OptionRules<ChildOptions>,
  step: {
    retries: {
      holds: (value) => value === 0 || value === Number.POSITIVE_INFINITY || is.count.holds(value),
      wanted: 'a whole number, 0 or more',
    },
    retryDelayMs: {
      holds: (value) => typeof value === 'function' || Number.isFinite(value),
      wanted: 'a number of milliseconds or a function',
    },
    timeoutMs: is.positiveMilliseconds,
    abortGraceMs: is.milliseconds,
    limit: is.object,
  } satisfies OptionRules<StepOptions>,
  limit: STEP_LIMIT_RULES,
  waitFor: { timeoutMs: is.milliseconds, step: is.text } satisfies OptionRules<WaitOptions>,
  signal: { id: is.text, transaction },
  'run.request': {
    id: is.text,
    timeoutMs: is.positiveMilliseconds,
    signal: is.abortSignal,
  } satisfies OptionRules<RunRequestOptions>,
  progress: { signal: is.abortSignal },
  output: {
    after: {
      holds: (value) => Number.isSafeInteger(value) && (value as number) >= 0,
      wanted: '0 or the offset of an event, as a number',
    },
    signal: is.abortSignal,
  },
  schedule: {
    cron: is.text,
    timeZone: is.text,
    payload: is.anything,
    topic: is.text,
    priority: is.amount,
    orderKey: is.text,
    replaceKey: is.text,
    fairKey: is.text,
    headers: is.object,
  } satisfies OptionRules<ScheduleOptions>,
  routeTopic: {
    deliveryGuarantee: is.text,
    strategy: is.text,
    priority: is.amount,
    weight: is.amount,
  } satisfies OptionRules<RouteOptions>,
  peek: { limit: is.count },
  deadLetters: { limit: is.count },
  cache: {
    consistency: is.wordOf('eventual', 'weak', 'strong'),
    maxStalenessSeconds: is.seconds,
    timeoutMs: is.milliseconds,
    signal: is.abortSignal,
    ttlSeconds: is.positiveSeconds,
    tags: is.texts,
    dependsOn: is.list,
    costMs: is.amount,
    replicas: is.amount,
  } satisfies OptionRules<CachePutOptions>,
} as const satisfies Record<string, Readonly<Record<string, OptionRule>>>

const NEEDS_CRON = ['cron', "a cron expression, such as { cron: '0 2 * * *' }"] as const

/**
 * The required option of each method that has one: its name, and a description for the error
 * message.
 */
const REQUIRED_OPTIONS: Partial<
  Record<keyof typeof RULES, readonly [name: string, wanted: string]>
> = {
  connect: ['url', 'the URL of a node, such as ws://127.0.0.1:10000'],
  limit: ['name', "a name, as in { name: 'model', perSecond: 5 }"],
  schedule: NEEDS_CRON,
  'workflows.schedule': NEEDS_CRON,
  startOrSignal: ['id', "the id of the run, such as { id: 'ada', signal: 'event', value }"],
  connectCluster: ['seeds', "URLs of nodes, such as { seeds: ['ws://127.0.0.1:10000'] }"],
}

/** @throws {InvalidOptionError} If an option is missing, unknown or invalid. */
export function checkOptions(where: keyof typeof RULES, given: object): void {
  const needed = REQUIRED_OPTIONS[where]
  if (
    needed !== undefined &&
    !(given as Readonly<Record<string, unknown>> | undefined)?.[needed[0]]
  )
    throw new InvalidOptionError(`${where} needs ${needed[1]}`)
  const problem = optionProblem(where, given, RULES[where])
  if (problem !== undefined) throw new InvalidOptionError(problem)
}

/** @throws {InvalidOptionError} If an option of the step or of its limit is wrong. */
export function checkStepOptions(given: StepOptions): void {
  checkOptions('step', given)
  if (given.limit !== undefined) checkOptions('limit', given.limit)
}

/**
 * Combines the arguments of `connect` into one options object.
 * @param second JavaScript applications may pass options as a second argument, as they do with
 *   other client libraries. Ignoring it would drop a token or TLS settings.
 */
export function connectOptions(target: string | ClientOptions, second: unknown): ClientOptions {
  const options = typeof target === 'string' ? { url: target } : target
  if (!is.object.holds(second)) return options
  // Release 0.2.0 ignored the second argument, so what is wrong in it must not fail the program.
  const valid = Object.entries(second as object).filter(([name, value]) => {
    const problem = optionProblem('connect', { [name]: value }, RULES.connect)
    if (problem !== undefined) console.warn(`mpreg ignores an option: ${problem}`)
    return problem === undefined
  })
  return { ...Object.fromEntries(valid), ...options }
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
