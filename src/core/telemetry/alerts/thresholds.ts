/**
 * Maps metric values to severity bands, and decides when a metric has recovered.
 *
 * Each metric has three limits. A value enters a band when it reaches or passes the band's limit in
 * the metric's bad direction. It leaves the band only once it is some distance back from the limit
 * (hysteresis), so a value that oscillates around a limit causes one alert and not fifty.
 */

/** The severity bands, highest first, which is the order in which they are checked. */
export const ALERT_BANDS = ['critical', 'error', 'warning'] as const
export type AlertBand = (typeof ALERT_BANDS)[number]

export type AlertLimits = Readonly<Record<AlertBand, number>>

export const ALERT_METRICS = [
  'avg_latency_ms',
  'throughput_rps',
  'error_rate_percent',
  'health_score',
  'cpu_usage_percent',
  'memory_usage_percent',
] as const
export type AlertMetric = (typeof ALERT_METRICS)[number]

/**
 * The limits of the metrics that raise alerts. Those of the throughput are fractions of the node's
 * own baseline.
 */
export type AlertThresholds = Readonly<Partial<Record<AlertMetric, AlertLimits>>>

/** How far a value must move back from a limit to leave the band, as a fraction of the limit. */
const HYSTERESIS = 0.1

interface MetricTraits {
  /** Whether high or low values are bad. */
  readonly bad: 'high' | 'low'
  /** The best possible value, which bounds the hysteresis. */
  readonly best: number
  readonly name: string
  readonly unit: string
  readonly leads: Readonly<Record<AlertBand, string>>
}

const TRAITS: Readonly<Record<AlertMetric, MetricTraits>> = {
  avg_latency_ms: { bad: 'high', best: 0, ...named('latency'), unit: 'ms' },
  throughput_rps: {
    bad: 'low',
    best: Number.POSITIVE_INFINITY,
    name: 'throughput',
    unit: ' RPS',
    leads: {
      critical: 'Critical low throughput',
      error: 'Low throughput',
      warning: 'Reduced throughput',
    },
  },
  error_rate_percent: { bad: 'high', best: 0, ...named('error rate'), unit: '%' },
  health_score: {
    bad: 'low',
    best: 100,
    name: 'health score',
    unit: '',
    leads: {
      critical: 'Critical health score',
      error: 'Low health score',
      warning: 'Degraded health score',
    },
  },
  cpu_usage_percent: { bad: 'high', best: 0, ...named('CPU usage'), unit: '%' },
  memory_usage_percent: { bad: 'high', best: 0, ...named('memory usage'), unit: '%' },
}

function named(name: string): Pick<MetricTraits, 'leads' | 'name'> {
  const leads = { critical: `Critical ${name}`, error: `High ${name}`, warning: `Elevated ${name}` }
  return { name, leads }
}

export type AlertPreset = 'default' | 'production' | 'development'

const RESOURCES = {
  cpu_usage_percent: limits(70, 85, 95),
  memory_usage_percent: limits(80, 90, 95),
} as const

const DROP_SHARES = limits(0.5, 0.2, 0.05)

/**
 * The default has no limits for latency and throughput, because healthy nodes cross them: a
 * function may be slow by design, and a new replica takes over a part of the traffic. The detectors
 * compare both with the past of the whole cluster.
 */
export const ALERT_PRESETS: Readonly<Record<AlertPreset, AlertThresholds>> = {
  default: {
    error_rate_percent: limits(1, 5, 10),
    health_score: limits(80, 60, 40),
    ...RESOURCES,
  },
  production: {
    avg_latency_ms: limits(50, 200, 500),
    throughput_rps: DROP_SHARES,
    error_rate_percent: limits(0.5, 2, 5),
    health_score: limits(85, 70, 50),
    ...RESOURCES,
  },
  development: {
    avg_latency_ms: limits(200, 1000, 2000),
    throughput_rps: DROP_SHARES,
    error_rate_percent: limits(5, 15, 25),
    health_score: limits(70, 50, 30),
    ...RESOURCES,
  },
}

function limits(warning: number, error: number, critical: number): AlertLimits {
  return { warning, error, critical }
}

/** @internal */
export function reaches(metric: AlertMetric, value: number, limit: number): boolean {
  return TRAITS[metric].bad === 'high' ? value >= limit : value <= limit
}

/**
 * Returns whether a value has moved far enough back from a limit to leave its band. It never has to
 * move more than halfway to the best value.
 * @internal
 */
export function hasLeft(metric: AlertMetric, value: number, limit: number): boolean {
  const { bad, best } = TRAITS[metric]
  const step = limit * HYSTERESIS
  if (bad === 'high') return value <= limit - step
  return value >= Math.min(limit + step, (limit + best) / 2)
}

/** The number of consecutive checks in which one metric of one cluster has reached each band. */
export interface BandStreaks extends Record<AlertBand, number> {}

export function freshStreaks(): BandStreaks {
  return { critical: 0, error: 0, warning: 0 }
}

/**
 * Returns the band of a metric after this check, or undefined if it is in none. Updates `streaks`.
 * @param held The band that the metric was in before.
 * @param checks The number of consecutive checks in which a band must be reached before it is
 *   entered.
 */
export function stepBand(
  metric: AlertMetric,
  value: number,
  limitsOf: AlertLimits,
  streaks: BandStreaks,
  held: AlertBand | undefined,
  checks: number,
): AlertBand | undefined {
  for (const band of ALERT_BANDS)
    streaks[band] = reaches(metric, value, limitsOf[band]) ? streaks[band] + 1 : 0
  return ALERT_BANDS.find(
    (band) =>
      streaks[band] >= checks ||
      (held !== undefined && isAtMost(band, held) && !hasLeft(metric, value, limitsOf[band])),
  )
}

function isAtMost(band: AlertBand, other: AlertBand): boolean {
  return ALERT_BANDS.indexOf(band) >= ALERT_BANDS.indexOf(other)
}

/**
 * Formats a metric value and its limit for people. Unknown metrics come from nodes of other
 * releases.
 */
export function figureText(metric: string, value: number, limit: number): string {
  const { name, unit } = isAlertMetric(metric)
    ? TRAITS[metric]
    : { name: metric.replaceAll('_', ' '), unit: '' }
  return `the ${name} is ${value.toFixed(1)}${unit}, the limit is ${Number(limit.toFixed(2))}${unit}`
}

export function isAlertMetric(name: string): name is AlertMetric {
  return Object.hasOwn(TRAITS, name)
}

/**
 * Returns the message of an alert, such as `Elevated latency at node api-2 in cluster eu: 123.4ms`.
 */
export function alertMessage(
  metric: AlertMetric,
  band: AlertBand,
  clusterId: string,
  value: number,
  nodeName?: string,
): string {
  const node = nodeName === undefined ? '' : ` at node ${nodeName}`
  const { leads: lead, unit } = TRAITS[metric]
  return `${lead[band]}${node} in cluster ${clusterId}: ${value.toFixed(1)}${unit}`
}
