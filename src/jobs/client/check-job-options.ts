/** Validates the options of queues and jobs, before anything is sent. */
import { optionRules as is, type OptionRule, type OptionRules } from '../../core/base/index.ts'
import { checkByRules, type Rules, requireOption } from '../../core/client/check-options.ts'
import type { ConsumeBatchOptions } from './batch-consumer.ts'
import type { ConsumeOptions } from './consumer-api.ts'
import type { SubmitOptions } from './job-api.ts'
import type { RouteOptions, ScheduleOptions } from './management-api.ts'
import type { SendOptions } from './queue-sender.ts'
import { runnerOf } from './transaction-forms.ts'

const CONSUME: OptionRules<ConsumeOptions> = {
  concurrency: is.count,
  retryDelaySeconds: is.finiteSeconds,
  backoff: is.callback,
  timeoutMs: is.positiveMilliseconds,
  signal: is.abortSignal,
  onError: is.callback,
  onFailed: is.callback,
}

export const transaction: OptionRule = {
  holds: (value) => runnerOf(value) !== undefined,
  wanted:
    'the transaction of your library, or an object with query(text, values) or sql(parts, ...values); not a pool',
}
/** JSON drops an undefined value, so the node could not refuse it. It checks all the rest. */
export const tags = is.textsByName

const SEND: OptionRules<SendOptions> = {
  topic: is.text,
  priority: is.anything,
  delaySeconds: is.finiteSeconds,
  orderKey: is.text,
  replaceKey: is.text,
  fairKey: is.text,
  transaction,
  headers: is.object,
  tags,
  messageId: is.text,
}

export const SUBMIT = {
  ...SEND,
  user: is.text,
  after: is.list,
  onDependencyFailure: is.wordOf('fail', 'run', 'wait'),
} satisfies OptionRules<SubmitOptions>

const RULES = {
  consume: CONSUME,
  consumeBatch: {
    ...CONSUME,
    size: is.count,
    waitMs: is.milliseconds,
  } satisfies OptionRules<ConsumeBatchOptions>,
  send: SEND,
  submit: SUBMIT,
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
    tags,
  } satisfies OptionRules<ScheduleOptions>,
  routeTopic: {
    deliveryGuarantee: is.text,
    strategy: is.text,
    priority: is.amount,
    weight: is.amount,
  } satisfies OptionRules<RouteOptions>,
  list: { tags },
  peek: { limit: is.count, tags },
  deadLetters: { limit: is.count, tags },
} as const satisfies Record<string, Rules>

export const NEEDS_CRON = ['cron', "a cron expression, such as { cron: '0 2 * * *' }"] as const

/** @throws {InvalidOptionError} If an option is missing, unknown or invalid. */
export function checkJobOptions(where: keyof typeof RULES, given: object): void {
  if (where === 'schedule') requireOption(where, given, ...NEEDS_CRON)
  checkByRules(where, given, RULES[where])
}
