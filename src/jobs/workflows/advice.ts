/** The warnings with which a worker tells the author of a workflow what to change. */

/** What a warning is about. Each topic uses some of these. */
export interface AdviceFacts {
  readonly run?: string
  readonly step?: string
  /** The name of a stored step to which the code has not come. */
  readonly stored?: string
  readonly change?: string
  readonly event?: string
  readonly field?: string
  readonly reason?: string
  readonly seconds?: number
}

const TEXTS = {
  'awaited no step': ({ run }) =>
    `run ${run} has awaited something that is not a step, and was suspended meanwhile. It is resumed, but each replay repeats that work. Move the work into run.step`,
  'cancelled before a stored step': ({ run, stored }) =>
    `run ${run} was cancelled before its new code had come to the stored step '${stored}', so its cleanup may be incomplete. Put new steps behind run.patched`,
  'cancelled while stuck': ({ run, seconds }) =>
    `run ${run} is cancelled without the rest of its cleanup, because its function has awaited something that is not a step for ${seconds} s. Move that work into run.step`,
  'code does not fit': ({ change, reason, run }) =>
    `this worker hands run ${run} back, because the run depends on the change '${change}' and ${reason}. The run waits for a worker whose code has that step. After a rollback, that is the code that calls run.patched('${change}')`,
  'code may not fit': ({ change, reason, run }) =>
    `run ${run} depends on the change '${change}', and goes on here although ${reason}. If this code is on the other side of that change, it may repeat an effect, or run the steps and the cleanup of the wrong path`,
  'event is not received': ({ event }) =>
    `a run waits for '${event}', but the event of that name does not reach the wait. Add receives: '${event}' to the options of the workflow. If the wait is for a signal, give that signal another name`,
  'inner step is assumed': ({ step, stored }) =>
    `step '${step}' has begun again while step '${stored}' was tried again, and gets its earlier outcome. That is right for a step inside '${stored}', but a browser cannot check this. If they are two steps, give them different names`,
  'inner step is too late': ({ run, step }) =>
    `run ${run} has asked for a step inside step '${step}' after that was aborted, so the inner step does not run. If it is a cleanup, begin it outside of '${step}'`,
  'late branch': ({ run }) =>
    `a branch of run ${run} has asked for a step after its race or shield had ended, so that step does not run. A branch should await only the steps that it has begun itself`,
  'left signal': ({ run, step }) =>
    `the wait '${step}' of run ${run} has lost a race, so it leaves its signal to a later wait, and the code that follows it does not run. If it must keep listening, give its promise a handler of its own, such as catch. If not, begin it through the argument of a branch of run.race`,
  'limit is unavailable': ({ reason }) => `${reason}`,
  'matched field is missing': ({ event, field, reason, run }) =>
    `no event reaches run ${run} by match: '${field}', because its starting event '${event}' had no number or non-empty string in that field${reason || '. Send the field with both events'}`,
  'open runs are not limited': () =>
    'maxInFlightPerKey counts only the runs that are on a worker, so any number of runs of one key can be open while they sleep or wait. Set maxOpenPerKey to limit the open runs, or set it to null if that is intended',
  'patched inside a step': ({ change, step }) =>
    `run.patched('${change}') is first called inside step '${step}'. A replay does not enter a step that has ended, so a later call may give a run that has passed that step on other code the cleanup of the wrong path. Call it before the step too`,
  'replaced step': ({ run, step, stored }) =>
    `run ${run} has executed step '${step}' in place of the stored step '${stored}', which may have repeated an effect. Put such a change behind run.patched`,
  'shield ignores its argument': () =>
    'a shield protects only the steps that begin through its own argument, as in run.shield((run) => run.step(…))',
  'sleeps for a timestamp': ({ step }) =>
    `step '${step}' sleeps for decades, because its number of milliseconds looks like a timestamp. To sleep until that time, write run.sleep('${step}', { until: time })`,
  'waits for a timestamp': ({ step }) =>
    `the wait '${step}' times out only after decades, because its timeoutMs looks like a timestamp. Subtract the time that run.now returns`,
} satisfies Record<string, (facts: AdviceFacts) => string>

export type AdviceTopic = keyof typeof TEXTS

export function adviceText(topic: AdviceTopic, facts: AdviceFacts): string {
  return TEXTS[topic](facts)
}
