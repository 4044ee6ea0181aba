/** Forks runs and controls schedules. */
import { optionRules as is, type OptionRule, optionProblem } from '../../core/base/index.ts'
import { checkName } from '../../core/client/check-options.ts'
import { copyValue, InvalidOptionError } from '../../core/wire/browser.ts'
import type { ForkAnswer, ForkPlan, ScheduledJob } from '../wire/browser.ts'
import type { ForkOptions, WorkflowClient, WorkflowControl } from './start-api.ts'

export interface ControlledWorkflows extends Pick<WorkflowClient, 'get'> {
  /** Calls a function of the workflow's queue. */
  ask(name: string, fun: string, kwargs: object): Promise<unknown>
}

const PREVIEW = { from: is.text, user: is.text, copySignals: is.flag, replace: is.flag }
const FORK = { ...PREVIEW, id: is.text, timeoutMs: is.positiveMilliseconds, headers: is.object }
const date: OptionRule = {
  holds: (value) => value instanceof Date && !Number.isNaN(value.getTime()),
  wanted: 'a valid Date',
}

export function controlOf({ ask, get }: ControlledWorkflows): WorkflowControl {
  const handleOf = (name: string, { is_new, job_id }: Omit<ScheduledJob, 'due_ms'>) =>
    Object.assign(get(name, job_id), { isNew: is_new })

  async function fork(name: string, id: string, options: ForkOptions, isDryRun: boolean) {
    checkName("the option 'from' of a fork", options?.from)
    const { copySignals = false, from, id: forkId = null, replace = false, user } = options
    return (await ask(name, 'queue_job_fork', {
      job_id: get(name, id, { user }).id,
      step: from,
      fork_id: forkId,
      copy_signals: copySignals,
      timeout_ms: Number.isFinite(options.timeoutMs) ? options.timeoutMs : null,
      headers: copyValue(options.headers) ?? null,
      dry_run: isDryRun,
      replace,
    })) as ForkAnswer
  }

  async function onSchedule<T>(name: string, schedule: string, verb: string, more = {}) {
    checkName('the name of a schedule', schedule)
    return (await ask(name, `queue_schedule_${verb}`, { schedule_name: schedule, ...more })) as T
  }

  return {
    async fork(name, id, options) {
      check('fork', options, FORK)
      const answer = await fork(name, id, options, false)
      return Object.assign(handleOf(name, answer), { plan: answer.plan ?? undefined })
    },
    async previewFork(name, id, options) {
      check('previewFork', options, PREVIEW)
      return (await fork(name, id, options, true)).plan as ForkPlan
    },
    pauseSchedule: async (name, schedule) =>
      (await onSchedule<{ changed: boolean }>(name, schedule, 'pause')).changed,
    resumeSchedule: async (name, schedule) =>
      (await onSchedule<{ changed: boolean }>(name, schedule, 'resume')).changed,
    async triggerSchedule(name, schedule, options = {}) {
      check('triggerSchedule', options, { id: is.text })
      const more = { job_id: options.id ?? null }
      return handleOf(name, await onSchedule<ScheduledJob>(name, schedule, 'trigger', more))
    },
    async backfillSchedule(name, schedule, range) {
      check('backfillSchedule', range, { from: date, to: date, allowRepeats: is.flag })
      if (range?.from === undefined)
        throw new InvalidOptionError("backfillSchedule needs the option 'from', a Date")
      const more = {
        from_ms: range.from.getTime(),
        to_ms: range.to?.getTime() ?? null,
        allow_repeats: range.allowRepeats ?? false,
      }
      const { jobs } = await onSchedule<{ jobs: ScheduledJob[] }>(name, schedule, 'backfill', more)
      return jobs.map((job) =>
        Object.assign(handleOf(name, job), { scheduledFor: new Date(job.due_ms) }),
      )
    },
  }
}

function check(where: string, given: object | undefined, rules: Record<string, OptionRule>): void {
  const problem = optionProblem(where, given ?? {}, rules)
  if (problem !== undefined) throw new InvalidOptionError(problem)
}
