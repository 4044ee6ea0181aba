/** The defaults of queues, and the checks of their options. */

import { type OptionRule, optionRules } from '../../../core/base/index.ts'
import { camelCase } from '../../../core/settings/index.ts'
import { type QueueEntry, workflowOfQueue } from '../../../core/wire/index.ts'
import {
  type ConcreteQueueOptions,
  QUEUE_MESSAGE_GUARANTEES,
  QUEUE_TYPES,
  type QueueConfig,
  type QueueMessageGuarantee,
  type QueueSendOptions,
  RUN_REPLACES_HEADER,
  RUN_TIMEOUT_HEADER,
  readTriggers,
} from '../../wire/index.ts'
import { COUNT_MAX, withoutDeclaredLimits, withWrittenLimits } from './count-limits.ts'
import { QueueOptionError, UnknownQueueOptionError } from './errors.ts'
import type { OutcomeSettings } from './jobs/job-store.ts'
import { announcedKeys } from './key-options.ts'
import { withTagsHeader } from './tag-options.ts'

/** The configuration that applies to all queues of a node. */
export interface QueuesConfig {
  /** The default options for new queues. */
  readonly queue: QueueConfig
  /** Whether sending to a queue that does not exist creates it. */
  readonly autoCreate: boolean
  readonly queuesMax: number
  /** The retention limits for job outcomes. They default to those of the node settings. */
  readonly outcomes?: OutcomeSettings | undefined
}

const QUEUE: QueueConfig = {
  queue_type: 'fifo',
  max_size: 10_000,
  default_visibility_timeout_seconds: 30,
  default_acknowledgment_timeout_seconds: 300,
  message_ttl_seconds: null,
  enable_dead_letter_queue: true,
  dead_letter_max_receives: null,
  dead_letters_max: null,
  enable_deduplication: false,
  deduplication_window_seconds: 300,
  max_retries: 3,
  retry_backoff_seconds: 0,
  retry_backoff_max_seconds: 300,
  hold_without_subscribers: true,
  max_in_flight: 10_000,
  max_deliveries_per_second: null,
}

export const QUEUES_PRESETS = {
  standard: { queue: QUEUE, autoCreate: true, queuesMax: 1_000 },
  'high-throughput': {
    queue: {
      ...QUEUE,
      max_size: 50_000,
      default_visibility_timeout_seconds: 10,
      default_acknowledgment_timeout_seconds: 60,
    },
    autoCreate: true,
    queuesMax: 5_000,
  },
  reliable: {
    queue: {
      ...QUEUE,
      default_visibility_timeout_seconds: 60,
      default_acknowledgment_timeout_seconds: 600,
    },
    autoCreate: false,
    queuesMax: 1_000,
  },
} as const satisfies Record<string, QueuesConfig>

/**
 * The upper limit for durations. It exceeds any sensible deadline, and is small enough to be
 * expressed in milliseconds.
 */
const SECONDS_MAX = 10 * 365 * 86_400

const { flag, wordOf } = optionRules

const isNumber = (value: unknown, min: number, max: number): value is number =>
  typeof value === 'number' && value >= min && value <= max
const seconds: OptionRule = {
  holds: (value) => isNumber(value, 0, SECONDS_MAX),
  wanted: 'a number of seconds, 0 or more',
}
const positiveSeconds: OptionRule = {
  holds: (value) => isNumber(value, 0.001, SECONDS_MAX),
  wanted: 'a number of seconds above 0',
}
const countFrom = (min: number): OptionRule => ({
  holds: (value) => Number.isInteger(value) && isNumber(value, min, COUNT_MAX),
  wanted: `a whole number from ${min} to ${COUNT_MAX}`,
})
const orNull = ({ holds, wanted }: OptionRule): OptionRule => ({
  holds: (value) => value === null || holds(value),
  wanted: `${wanted}, or null`,
})
const orNoLimit = (rule: OptionRule): OptionRule => ({
  ...orNull(rule),
  wanted: `${rule.wanted}, or null for no limit`,
})
const anyInteger: OptionRule = {
  holds: (value) => Number.isSafeInteger(value),
  wanted: 'a whole number',
}
const textMap: OptionRule = {
  holds: (value) =>
    typeof value === 'object' &&
    value !== null &&
    Object.values(value).every((member) => typeof member === 'string'),
  wanted: 'an object whose values are strings',
}

const rate: OptionRule = {
  holds: (value) => isNumber(value, 0.0001, COUNT_MAX),
  wanted: 'a number of at least 0.0001',
}

/**
 * The rule for each queue option. The key-related options have no defaults, so a queue that does
 * not use them is stored without them.
 */
const CONFIG_RULES: { readonly [K in keyof QueueConfig]-?: OptionRule } = {
  queue_type: wordOf(...QUEUE_TYPES),
  max_size: countFrom(1),
  default_visibility_timeout_seconds: positiveSeconds,
  default_acknowledgment_timeout_seconds: positiveSeconds,
  message_ttl_seconds: orNull(positiveSeconds),
  declared_ttl_seconds: orNull(seconds),
  enable_dead_letter_queue: flag,
  dead_letter_max_receives: orNull(countFrom(1)),
  dead_letters_max: orNull(countFrom(1)),
  enable_deduplication: flag,
  deduplication_window_seconds: positiveSeconds,
  max_retries: countFrom(0),
  retry_backoff_seconds: seconds,
  retry_backoff_max_seconds: seconds,
  hold_without_subscribers: flag,
  max_in_flight: countFrom(1),
  max_deliveries_per_second: orNull(rate),
  fair_share: flag,
  max_size_per_key: orNoLimit(countFrom(1)),
  max_in_flight_per_key: orNoLimit(countFrom(1)),
  max_open_per_key: orNoLimit(countFrom(1)),
  strict_turns: flag,
  max_deliveries_per_second_per_key: orNoLimit(rate),
  keep_jobs_seconds: orNull(positiveSeconds),
  keep_jobs_max: orNull(countFrom(1)),
  unwind_cancelled_jobs: flag,
  keep_failed_runs: flag,
  report_cancelled_jobs: flag,
  consumer_interval_seconds: orNull(positiveSeconds),
  require_encryption: flag,
  triggers: orNull({
    holds: (value) => readTriggers(value) !== undefined,
    wanted: 'the JSON text of valid triggers',
  }),
}

const IN_DEFINITION = 'correct it in the option queue of the workflow'

const KEY_CHARACTERS_MAX = 255
const key: OptionRule = {
  holds: (value) => typeof value === 'string' && value !== '' && value.length <= KEY_CHARACTERS_MAX,
  wanted: `a string of 1 to ${KEY_CHARACTERS_MAX} characters`,
}

const OPTION_RULES: { readonly [K in keyof ConcreteQueueOptions]-?: OptionRule } = {
  priority: anyInteger,
  delay_seconds: seconds,
  visibility_timeout_seconds: positiveSeconds,
  max_retries: countFrom(0),
  acknowledgment_timeout_seconds: positiveSeconds,
  required_acknowledgments: countFrom(1),
  headers: textMap,
  order_key: key,
  replace_key: key,
  fair_key: key,
}

/** @throws {QueueOptionError} If the value breaks the rule. */
function check(
  where: string,
  option: string,
  value: unknown,
  { holds, wanted }: OptionRule,
  remedy?: string,
): void {
  if (!holds(value)) throw QueueOptionError.ofValue(where, option, value, wanted, remedy)
}

/** @throws {UnknownQueueOptionError} If there is no such option. */
function ruleOf(
  where: string,
  option: string,
  rules: Readonly<Record<string, OptionRule>>,
): OptionRule {
  const rule = Object.hasOwn(rules, option) ? rules[option] : undefined
  if (rule === undefined) throw new UnknownQueueOptionError(where, option, Object.keys(rules))
  return rule
}

/**
 * Returns the configuration of a queue that is created with the options `given`.
 * @throws {QueueOptionError} If a value is invalid.
 * @throws {UnknownQueueOptionError} If an option does not exist.
 */
export function queueConfig(
  name: string,
  given: Readonly<Record<string, unknown>>,
  defaults: QueueConfig,
): QueueConfig {
  const where = `queue ${name}`
  const workflow = workflowOfQueue(name)
  const config: Record<string, unknown> = { ...defaults }
  for (const [option, value] of Object.entries(withoutDeclaredLimits(name, given))) {
    const rule = ruleOf(where, option, CONFIG_RULES)
    // If null has no meaning for an option, it selects the default, as it does everywhere else.
    if (value === undefined || (value === null && !rule.holds(null))) continue
    if (workflow === undefined) check(where, option, value, rule)
    else check(`workflow '${workflow}'`, camelCase(option), value, rule, IN_DEFINITION)
    config[option] = value
  }
  const { deduplication_window_seconds: window, enable_deduplication: isNamed } = given
  if (window != null && isNamed == null && !config.enable_deduplication)
    throw new QueueOptionError(
      `${where}: deduplication_window_seconds has no effect without enable_deduplication; set both, or remove the window`,
    )
  const { max_open_per_key: openMax = null } = config
  if (openMax !== null && workflow === undefined)
    throw new QueueOptionError(
      `${where}: max_open_per_key is only for the queue of a workflow; to limit the messages of a key in this queue, set max_in_flight_per_key`,
    )
  // The flag is stored, so that the queue still takes its held runs once the limit is removed.
  if (openMax !== null) config.fair_share = true
  return config as unknown as QueueConfig
}

/**
 * Reads a queue's configuration from its stored form. Options that this release does not understand
 * are ignored.
 * @param stored The stored options. Those written by a Python node include the queue's name, and
 *   their `dead_letter_max_receives` is ignored because it has no effect in Python.
 */
export function storedConfig(
  name: string,
  { name: isPython, written_limits: written, ...stored }: Record<string, unknown>,
  defaults: QueueConfig,
  onProblem: (problem: string) => void,
): QueueConfig {
  if (isPython !== undefined) stored.dead_letter_max_receives = null
  const config: Record<string, unknown> = { ...defaults }
  for (const [option, value] of Object.entries(stored)) {
    if (
      Object.hasOwn(CONFIG_RULES, option) &&
      CONFIG_RULES[option as keyof QueueConfig].holds(value)
    )
      config[option] = value
    else
      onProblem(
        `queue ${name}: its stored ${option} ${JSON.stringify(value)} is not valid in this release, so the default applies`,
      )
  }
  return withWrittenLimits(name, config as unknown as QueueConfig, written)
}

/** Returns the options that apply to a message whose sender sets none. */
export function defaultOptions(config: QueueConfig): ConcreteQueueOptions {
  return {
    priority: 0,
    delay_seconds: 0,
    visibility_timeout_seconds: config.default_visibility_timeout_seconds,
    max_retries: config.max_retries,
    acknowledgment_timeout_seconds: config.default_acknowledgment_timeout_seconds,
    required_acknowledgments: 1,
    headers: NO_HEADERS,
  }
}

/** This is about 31 years. */
const RUN_TIMEOUT_MS_MAX = 1e12

/** The options of runs, which are stored as headers. */
const RUN_RULES: ReadonlyMap<string, OptionRule> = new Map([
  ['run_replace_key', key],
  [
    'run_timeout_ms',
    {
      holds: (value) => typeof value === 'number' && value > 0 && value <= RUN_TIMEOUT_MS_MAX,
      wanted: `a number of milliseconds above 0, and at most ${RUN_TIMEOUT_MS_MAX}`,
    },
  ],
])

/**
 * Merges the sender's options with the defaults. If the sender sets none, it returns the `defaults`
 * object itself.
 * @throws {QueueOptionError} If an option is invalid.
 */
export function sendOptions(
  name: string,
  options: QueueSendOptions,
  defaults: ConcreteQueueOptions,
): ConcreteQueueOptions {
  const given = withTagsHeader(name, options)
  let asked: Record<string, unknown> | undefined
  for (const option in given) {
    const value = given[option as keyof QueueSendOptions]
    if (value === undefined || value === null) continue
    const where = `message for queue ${name}`
    check(where, option, value, RUN_RULES.get(option) ?? ruleOf(where, option, OPTION_RULES))
    asked ??= { ...defaults }
    asked[option] = value
  }
  if (asked?.run_replace_key !== undefined) asked = withReplacesHeader(asked)
  if (asked?.run_timeout_ms !== undefined) asked = withTimeoutHeader(asked)
  return (asked as unknown as ConcreteQueueOptions | undefined) ?? defaults
}

/**
 * The `replaceKey` of a run is sent as an option, and stored as a header.
 */
function withReplacesHeader({
  headers,
  run_replace_key: given,
  ...others
}: Record<string, unknown>) {
  const text = encodeURIComponent((given as string).toWellFormed())
  return { ...others, headers: { ...(headers as object), [RUN_REPLACES_HEADER]: text } }
}

/** The timeout of a run is sent as an option, and stored as a header. */
function withTimeoutHeader({ headers, run_timeout_ms: ms, ...others }: Record<string, unknown>) {
  const text = String(Math.ceil(ms as number))
  return { ...others, headers: { ...(headers as object), [RUN_TIMEOUT_HEADER]: text } }
}

/** The maximum length of a message id chosen by a sender. */
const ID_CHARACTERS_MAX = 128

export function isMessageId(given: unknown): given is string {
  return typeof given === 'string' && given.length <= ID_CHARACTERS_MAX && /^[!-~]+$/.test(given)
}

const messageId: OptionRule = {
  holds: isMessageId,
  wanted: `1 to ${ID_CHARACTERS_MAX} visible ASCII characters`,
}

/** @throws {QueueOptionError} If the id is invalid. */
export function checkMessageId(name: string, given: string): string {
  check(`message for queue ${name}`, 'message_id', given, messageId)
  return given
}

/** @throws {QueueOptionError} If `seconds` is not a valid positive duration. */
export function checkExtension(name: string, seconds: unknown): void {
  check(`extension in queue ${name}`, 'seconds', seconds, positiveSeconds)
}

/** The maximum length of a consumer's progress note. */
const PROGRESS_CHARACTERS_MAX = 1_000

/** @throws {QueueOptionError} If the note is not a string, or is too long. */
export function checkProgress(name: string, given: unknown): void {
  if (typeof given === 'string' && given.length <= PROGRESS_CHARACTERS_MAX) return
  const shown = typeof given === 'string' ? `${given.slice(0, 20)}…` : given
  throw QueueOptionError.ofValue(
    `progress in queue ${name}`,
    'progress',
    shown,
    `a string of at most ${PROGRESS_CHARACTERS_MAX} characters`,
  )
}

const NO_HEADERS: Readonly<Record<string, string>> = {}

/**
 * Returns the options that other nodes need in order to send to a queue. The values are strings,
 * like all catalog metadata.
 */
export function announcedConfig(config: QueueConfig): Readonly<Record<string, string>> {
  const options = Object.fromEntries(ANNOUNCED.map((option) => [option, String(config[option])]))
  const { triggers } = config
  return {
    ...options,
    keys: announcedKeys(config),
    ...(triggers && { triggers }),
    ...(config.require_encryption && { require_encryption: 'true' }),
    ...(config.keep_failed_runs && { keep_failed_runs: 'true' }),
  }
}

/**
 * Reconstructs the configuration of another node's queue from what it announces, using the
 * protocol's defaults for the rest. Senders use it to fill in the options of their messages.
 */
export function configFrom(metadata: QueueEntry['metadata'] | undefined): QueueConfig {
  const config: Record<string, unknown> = { ...QUEUE }
  for (const option of DEFAULTS_ANNOUNCED) {
    const value = metadata?.[option] === undefined ? Number.NaN : Number(metadata[option])
    if (CONFIG_RULES[option].holds(value)) config[option] = value
  }
  return config as unknown as QueueConfig
}

const DEFAULTS_ANNOUNCED = [
  'default_visibility_timeout_seconds',
  'default_acknowledgment_timeout_seconds',
  'max_retries',
] as const
const ANNOUNCED = ['queue_type', 'max_size', ...DEFAULTS_ANNOUNCED] as const

const guarantee = wordOf(...QUEUE_MESSAGE_GUARANTEES)

/** @throws {QueueOptionError} If queues do not support the guarantee, as with `exactly_once`. */
export function checkGuarantee(name: string, given: unknown): QueueMessageGuarantee {
  // This runs for every message, so the error text is built only for an invalid value.
  if (!guarantee.holds(given))
    check(`message for queue ${name}`, 'delivery_guarantee', given, guarantee)
  return given as QueueMessageGuarantee
}

/**
 * Checks the options that a program has written. Stored messages and those of other nodes are not
 * checked, because they have been confirmed or come from Python.
 * @throws {QueueOptionError} If `required_acknowledgments` would have no effect.
 */
export function checkQuorum(
  name: string,
  options: QueueSendOptions | undefined,
  given?: QueueMessageGuarantee,
): void {
  if (given !== 'quorum' && (options?.required_acknowledgments ?? 1) > 1)
    throw new QueueOptionError(
      `message for queue ${name}: required_acknowledgments has no effect unless the delivery guarantee is quorum; name that guarantee, or remove the option`,
    )
}

/** Returns the number of deliveries after which a message becomes a dead letter. */
export function deliveriesMax(
  { dead_letter_max_receives: receivesMax }: Pick<QueueConfig, 'dead_letter_max_receives'>,
  { max_retries: retriesMax }: { readonly max_retries: number },
): number {
  return receivesMax ?? retriesMax + 1
}
