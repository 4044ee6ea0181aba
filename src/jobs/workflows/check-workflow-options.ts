/** Validates the options of workflows and of their steps. */

import { optionRules as is, type OptionRules } from '../../core/base/index.ts'
import {
  checkByRules,
  checkCallback,
  checkName,
  type Rules,
  requireOption,
} from '../../core/client/check-options.ts'
import { InvalidOptionError } from '../../core/wire/browser.ts'
import { NEEDS_CRON, SUBMIT, tags, transaction } from '../client/check-job-options.ts'
import { START_RULES, STEP_LIMIT_RULES } from '../wire/browser.ts'
import type { TriggerOptions } from './event-api.ts'
import type {
  RunRequestOptions,
  StartOptions,
  StartOrSignalOptions,
  WorkflowScheduleOptions,
} from './start-api.ts'
import { checkTriggers } from './triggers.ts'
import type {
  ChildOptions,
  StepLimits,
  StepOptions,
  WaitOptions,
  WorkflowOptions,
} from './workflow-api.ts'

const LIMITS_MAX = 4

const EACH_RUN = {
  user: is.text,
  priority: is.anything,
  delaySeconds: is.finiteSeconds,
  fairKey: is.text,
  headers: is.object,
  tags,
  timeoutMs: is.positiveMilliseconds,
}
const START = { id: is.text, ...EACH_RUN }

const RULES = {
  job: { ...SUBMIT, detached: is.flag },
  workflow: {
    concurrency: is.count,
    steps: is.object,
    queue: is.object,
    onError: is.callback,
    onFailed: is.callback,
    onCancelled: is.callback,
    on: is.anything,
    receives: is.anything,
    cancelOn: is.anything,
  } satisfies OptionRules<WorkflowOptions & TriggerOptions>,
  start: { ...START, replaceKey: is.text, transaction } satisfies OptionRules<StartOptions>,
  startOrSignal: {
    ...START,
    replaceKey: is.text,
    signal: is.text,
    value: is.anything,
    signalId: is.text,
    transaction,
  } satisfies OptionRules<StartOrSignalOptions>,
  'workflows.schedule': {
    cron: is.text,
    timeZone: is.text,
    input: is.anything,
    ...EACH_RUN,
    replaceKey: is.text,
  } satisfies OptionRules<WorkflowScheduleOptions>,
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
    limit: {
      holds: (value) => {
        const all = [value].flat()
        const names = new Set(all.map((one) => Object(one).name))
        return all.every(is.object.holds) && all.length <= LIMITS_MAX && names.size === all.length
      },
      wanted: `a limit, or a list of at most ${LIMITS_MAX} with different names`,
    },
  } satisfies OptionRules<StepOptions<StepLimits>>,
  limit: STEP_LIMIT_RULES,
  waitFor: { timeoutMs: is.milliseconds, step: is.text } satisfies OptionRules<WaitOptions>,
  signal: { id: is.text, transaction },
  sendEvent: { id: is.text, tags },
  'run.request': {
    id: is.text,
    timeoutMs: is.positiveMilliseconds,
    signal: is.abortSignal,
  } satisfies OptionRules<RunRequestOptions>,
} as const satisfies Record<string, Rules>

/**
 * The required option of each method that has one: its name, and a description for the error
 * message.
 */
const REQUIRED_OPTIONS: Partial<
  Record<keyof typeof RULES, readonly [name: string, wanted: string]>
> = {
  limit: ['name', "a name, as in { name: 'model', perSecond: 5 }"],
  'workflows.schedule': NEEDS_CRON,
  startOrSignal: ['id', "the id of the run, such as { id: 'ada', signal: 'event', value }"],
}

/** @throws {InvalidOptionError} If an option is missing, unknown or invalid. */
export function checkWorkflowOptions(where: keyof typeof RULES, given: object): void {
  const needed = REQUIRED_OPTIONS[where]
  if (needed !== undefined) requireOption(where, given, ...needed)
  checkByRules(where, given, RULES[where])
}

/** @throws {InvalidOptionError} If an option of the step or of its limit is wrong. */
export function checkStepOptions(given: StepOptions<StepLimits>): void {
  checkWorkflowOptions('step', given)
  if (given.limit !== undefined)
    for (const one of [given.limit].flat()) checkWorkflowOptions('limit', one)
}

/**
 * @throws {InvalidOptionError} If an option of `workflow` belongs inside another of its options.
 */
function refuseMisplaced(options: object): void {
  const inner = {
    on: ['event', 'key', ...Object.keys(START_RULES)],
    receives: ['match'],
    cancelOn: ['match'],
    steps: Object.keys(RULES.step),
    queue: ['requireEncryption', 'keepFailedRuns', 'fairShare', 'maxOpenPerKey', 'maxSize'],
  }
  for (const [name, value] of Object.entries(options ?? {})) {
    const places = Object.entries(inner).flatMap(([outer, names]) =>
      names.includes(name) ? `${outer}: { ${name} }` : [],
    )
    if (value !== undefined && places.length > 0)
      throw new InvalidOptionError(`workflow has no option '${name}'; write ${places.join(' or ')}`)
  }
}

/** The upgrade step for each option that `workflow` refuses. */
const REMOVED_OPTIONS = {
  cancellation:
    'remove it. A cancelled run always runs its catch and finally blocks, and cancels its jobs and children. To end a run without its cleanup, call cancel(reason, { force: true })',
  exactTypes: 'remove it. The result of a step always has the type of the stored value',
}

function refuseRemoved(options: object): void {
  for (const [name, step] of Object.entries(REMOVED_OPTIONS))
    if (Object(options)[name] !== undefined)
      throw new InvalidOptionError(`workflow has no option '${name}'; ${step}`)
}

/** Checks the arguments of `workflow`. */
export function checkWorkflow(
  name: string,
  define: unknown,
  options: WorkflowOptions<never, StepLimits> & TriggerOptions = {},
): void {
  checkName('the name of a workflow', name)
  checkCallback('the second argument of workflow', define)
  refuseRemoved(options)
  refuseMisplaced(options)
  checkWorkflowOptions('workflow', options)
  checkStepOptions(options.steps ?? {})
  checkTriggers(name, options)
}
