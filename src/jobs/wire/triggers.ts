/** Triggers in the form in which the queue of a workflow stores and announces them. */
import {
  optionRules as is,
  type OptionRule,
  type OptionRules,
  optionProblem,
} from '../../core/base/index.ts'

/** What one event does to one workflow. */
export interface StoredTrigger {
  readonly event: string
  /** The field of the event's data that has its key. */
  readonly key?: string | undefined
  readonly starts?: TriggeredStart | undefined
  /**
   * These two are absent if the event has no such effect. True means that it goes to the runs of
   * its key, and false that it goes to the runs that match it: see {@link matchedFieldOf}.
   */
  readonly signals?: boolean | undefined
  readonly cancels?: boolean | undefined
}

export interface TriggeredStart {
  readonly where?: Readonly<Record<string, unknown>> | undefined
  readonly debounce?: { readonly quietMs: number; readonly maxMs: number } | undefined
  readonly batch?: { readonly max: number; readonly maxMs: number } | undefined
  readonly fairKey?: string | undefined
  readonly timeoutMs?: number | undefined
}

export interface LeaseAnswer {
  /** It is false if neither the worker nor its workflow has ever had triggers. */
  readonly is_needed: boolean
}

export const NO_TRIGGERS = '[]'
/** A worker renews the lease on its triggers this often. */
export const TRIGGER_RENEWAL_MS = 10_000
export const TRIGGERS_CHARACTERS_MAX = 4_000
export const MATCHED_FIELDS_MAX = 4
const BATCH_MAX = 1_000
const WAIT_MS_MAX = 365 * 86_400_000

export const eventName: OptionRule = {
  holds: (value) => typeof value === 'string' && /^[\w./:-]{1,100}$/.test(value),
  wanted: "a name of at most 100 letters, digits and characters of _./:-, such as 'user.created'",
}
const field: OptionRule = {
  holds: (value) => typeof value === 'string' && value !== '',
  wanted: "the name of a field of the event, such as 'userId' or 'user.id'",
}
const wait: OptionRule = {
  holds: (value) => typeof value === 'number' && value > 0 && value <= WAIT_MS_MAX,
  wanted: 'a number of milliseconds above 0, and at most a year',
}
const size: OptionRule = {
  holds: (value) => is.count.holds(value) && (value as number) <= BATCH_MAX,
  wanted: `a whole number from 1 to ${BATCH_MAX}`,
}
const isScalar = (value: unknown): boolean =>
  value === null || Number.isFinite(value) || ['string', 'boolean'].includes(typeof value)
const filter: OptionRule = {
  holds: (value) =>
    is.object.holds(value) &&
    !Array.isArray(value) &&
    Object.values(value as object).every(isScalar),
  wanted: "an object of strings, numbers and booleans, such as { plan: 'pro' }",
}

export const KEYED_EVENT_RULES = { event: eventName, key: field }
export const START_RULES: OptionRules<TriggeredStart> = {
  where: filter,
  debounce: is.object,
  batch: is.object,
  fairKey: field,
  timeoutMs: wait,
}
const RULES: OptionRules<StoredTrigger> = {
  ...KEYED_EVENT_RULES,
  starts: is.object,
  signals: is.flag,
  cancels: is.flag,
}

/**
 * Returns the option `match` of a trigger. It has no member of its own, because a node of 0.8.0
 * drops all triggers of a workflow if one has an unknown member.
 */
export function matchedFieldOf({ cancels, key, signals }: StoredTrigger): string | undefined {
  return (signals ?? cancels) === false ? key : undefined
}

/** Returns what is wrong with a trigger, in the words of the options of `workflow`. */
export function triggerProblem(given: StoredTrigger): string | undefined {
  const { cancels, event = null, key, signals, starts = {} } = given
  const problem =
    optionProblem('a trigger', { ...given, event }, RULES) ??
    optionProblem('on', starts, START_RULES)
  if (problem !== undefined) return problem
  const { batch, debounce } = starts
  if ((signals || cancels) && key === undefined)
    return `event '${event}' needs a key to find its runs: give all entries of on the same key, or write { event, key }`
  if (signals !== undefined && cancels !== undefined)
    return `event '${event}' cannot be in both receives and cancelOn`
  if (batch && debounce) return `event '${event}' takes either debounce or batch`
  if (signals && (batch ?? debounce))
    return `event '${event}' is collected for the next run, so it cannot be in receives too`
  if (batch) return missingOrWrong('batch', batch, { max: size, maxMs: wait })
  if (debounce && debounce.quietMs > debounce.maxMs)
    return 'quietMs of debounce must not exceed its maxMs'
  return debounce && missingOrWrong('debounce', debounce, { quietMs: wait, maxMs: wait })
}

function missingOrWrong(
  where: string,
  given: Readonly<Record<string, unknown>>,
  rules: Readonly<Record<string, OptionRule>>,
): string | undefined {
  const missing = Object.keys(rules).find((name) => given[name] === undefined)
  return (
    optionProblem(where, given, rules) ??
    (missing && `${where} needs '${missing}': ${rules[missing]?.wanted}`)
  )
}

/** Returns undefined unless this is the JSON text of valid triggers, with one for each event. */
export function readTriggers(text: unknown): StoredTrigger[] | undefined {
  try {
    const all = JSON.parse(text as string) as StoredTrigger[]
    const isValid =
      typeof text === 'string' &&
      all.every((one) => triggerProblem(one) === undefined) &&
      new Set(all.map(({ event }) => event)).size === all.length
    return isValid ? all : undefined
  } catch {
    return undefined
  }
}
