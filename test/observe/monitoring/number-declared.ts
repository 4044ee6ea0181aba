/** Pairs the values of metrics with the event that changes each of them. */
import type { MetricSection } from '../../../src/core/telemetry/index.ts'
import { METRIC_EVENTS } from './metric-events.ts'
import type { Numbers } from './number-leaves.ts'

export interface DeclaredNumber {
  readonly event: string
  /** Returns whether a name from number-leaves.ts refers to this number. */
  matches(name: string): boolean
}

export function declaredNumbers(sections: readonly MetricSection<never>[]): DeclaredNumber[] {
  const metrics = sections.flatMap((section) => section.metrics)
  return metrics.flatMap(({ labels, name, type }) => {
    const movedBy = METRIC_EVENTS[name.replace('mpreg_', '')] ?? `no event is known of ${name}`
    const suffix =
      type === 'counter' ? '_total' : type === 'histogram' ? '_(?:bucket|count|sum)' : ''
    const events =
      typeof movedBy === 'string' ? [['[^,}]*', movedBy] as const] : Object.entries(movedBy)
    return events.map(([value, event]) => {
      const series =
        labels.length === 0
          ? ''
          : `\\{${labels.map((label) => `${label}=${value}`).join()}(?:,le=\\*)?\\}`
      const pattern = new RegExp(`^/metrics/prometheus ${name}${suffix}${series}$`)
      return { event, matches: (shown: string) => pattern.test(shown) }
    })
  })
}

/**
 * Lists the declared numbers that are not exposed, and the exposed series of them that have not
 * changed.
 */
export function unmovedAmong(
  declared: readonly DeclaredNumber[],
  shown: Numbers,
  moved: ReadonlySet<string>,
): string[] {
  return declared.flatMap(({ matches }) => {
    const names = [...shown.keys()].filter(matches)
    return names.length === 0
      ? ['a declared number that is not shown']
      : names.filter((name) => !moved.has(name))
  })
}
