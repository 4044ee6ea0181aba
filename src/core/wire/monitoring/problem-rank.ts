/**
 * The order in which problems are listed. The dashboard imports this file, so it imports nothing.
 */

interface Coded {
  readonly code: string
}

/** The severities, highest first. `info` is not a fault; it may be a one-off mistake by a user. */
export const SEVERITIES = ['critical', 'warning', 'info'] as const

/** The symptoms that the detectors report. They need no rule for the fault behind them. */
export const DEGRADATION_CODES = [
  'work_failing',
  'work_slower',
  'work_waiting',
  'work_larger',
  'work_stopped',
  'work_surged',
  'work_lost',
  'topic_unheard',
  'cache_missing',
  'node_slower',
  'work_stuck',
  'resource_growing',
  'event_loop_delayed',
  'database_strained',
] as const
export type DegradationCode = (typeof DEGRADATION_CODES)[number]

/**
 * Returns whether a finding is a metric alert, such as one on a rate or a load. Such an alert shows
 * how much is wrong, but not why.
 */
export function isFigure({ code }: Coded): boolean {
  return code === 'alert_active'
}

/** Whether a detector measured this symptom, as opposed to a rule that recognised a cause. */
export function isDegradation({ code }: Coded): boolean {
  return DEGRADATION_CODES.some((known) => known === code)
}

/** With these symptoms, work is not done at all, which is worse than work that is slow. */
const OUTAGE_CODES: ReadonlySet<string> = new Set<DegradationCode>([
  'work_failing',
  'work_lost',
  'work_stuck',
])

/** A smaller delay is listed, but is no warning. */
export const NOTICEABLE_MS = 100

/** Each rank stands for half the harm of the one before it. The first begins at `HARM_MAX`. */
const HARM_RANKS = 22
const HARM_MAX = 2 ** 13
const SEVERITY_RANKS = 30

interface Ranked extends Coded {
  readonly severity: (typeof SEVERITIES)[number]
  readonly work?: { readonly delay_ms?: number; readonly harm?: number }
  readonly consequences?: readonly Coded[]
}

/**
 * Returns a number below 100 by which problems are listed, the lowest first. Within a severity,
 * known causes come first, and then the symptoms by their harm. A metric alert says nothing about
 * its cause, so even a critical one follows all warnings.
 */
export function rankOf(one: Ranked): number {
  const severity = SEVERITIES.indexOf(one.severity)
  if (isFigure(one)) return SEVERITY_RANKS * Math.max(1, severity) + HARM_RANKS + 1 + severity
  if (!isDegradation(one) && !isBareStall(one)) return SEVERITY_RANKS * severity
  const halvings = Math.ceil(Math.log2(HARM_MAX / (one.work?.harm ?? assumedHarmOf(one))))
  return SEVERITY_RANKS * severity + Math.min(HARM_RANKS, Math.max(1, halvings))
}

/** A stall passes by itself, so one that explains nothing is ranked like a symptom. */
function isBareStall({ code, consequences = [] }: Ranked): boolean {
  return (code === 'cpu_starved' || code === 'event_loop_stalled') && consequences.every(isFigure)
}

/** Some findings state no harm, such as that of a growing resource. */
function assumedHarmOf(one: Ranked): number {
  if ([one, ...(one.consequences ?? [])].some(({ code }) => OUTAGE_CODES.has(code))) return 10
  return (one.work?.delay_ms ?? NOTICEABLE_MS) < NOTICEABLE_MS ? 0.1 : 1
}
