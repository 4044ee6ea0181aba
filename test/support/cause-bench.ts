/** Builds findings and degradations by hand, for tests of the files that decide causes. */
import { callingWork } from '../../src/core/base/index.ts'
import { type Finding, type FindingPart, faultText } from '../../src/core/telemetry/index.ts'
import type { WorkKind, WorkLabels } from '../../src/core/wire/index.ts'
import { NOTHING, type Sums } from '../../src/observe/diagnosis/accounts/entries.ts'
import { Sheet } from '../../src/observe/diagnosis/accounts/sheet.ts'
import type { Degradation, Symptom } from '../../src/observe/diagnosis/detectors/degradation.ts'

export function finding(code: string, more: Partial<Finding> = {}): Finding {
  const subject = more.work?.name ?? 'a'
  return {
    ...{ severity: 'warning', code, node: 'a', subject, summary: `${code}.`, subjects: [] },
    ...{ evidence: ['seen'], remedy: 'Mend it.', command: 'mpreg doctor', ...more },
  }
}

/**
 * The lines of ten seconds. A key has the form `>KIND:NAME OPERATION|PART`, of which each piece is
 * optional. With `>` it is a child, and otherwise the subject's own line.
 */
type Lines = Record<string, Partial<Sums>>

export interface Traits extends Partial<Degradation> {
  readonly before?: Lines
  readonly lately?: Lines
  readonly now?: Lines
}

/** @param work It has the form `KIND:NAME OPERATION`, or only the first part. */
export function degraded(work: string, symptom: Symptom, traits: Traits = {}): Degradation {
  const [label = '', operation] = work.split(' ')
  const subject = { ...callingWork(label), kind: callingWork(label).kind as WorkKind }
  const sheet = (lines: Lines) =>
    new Sheet({
      seconds: 10,
      lines: Object.entries(lines).map(([key, sums]) => {
        const [, kind, name = '', operation, part] =
          /^(?:>(\w+):(\S+) ?)?(\w+)?(?:\|(.*))?$/.exec(key) ?? []
        const whose = kind ? ({ kind: kind as WorkKind, name, isChild: true } as const) : subject
        return { line: { ...whose, operation, part }, sums: { ...NOTHING, ...sums } }
      }),
    })
  const { before, lately, now, ...rest } = traits
  const earlier = before && { before: sheet(before), ...(lately && { lately: sheet(lately) }) }
  return {
    ...{ series: { ...subject, operation }, symptom, since: 1_000, seenAt: [1_010, 1_020] },
    ...{ scope: undefined, contributions: [], spared: [], affected: 40, operations: 100 },
    levels: symptom === 'time' ? { now: 500, usual: 100 } : { now: 0.4, usual: 0 },
    affectedPerSecond: 4,
    books: earlier && { ...earlier, now: sheet(now ?? {}) },
    ...rest,
  }
}

/** Returns the sums of some operations that each take this long. */
export function took(count: number, eachMs: number, more: Partial<Sums> = {}): Partial<Sums> {
  return { count, ms: count * eachMs, ...more }
}

/** Returns the sums of this much work that stays open. */
export function open(level: number): Partial<Sums> {
  return { openMs: 10_000 * level }
}

export function reading(level: number, reason?: string, oldestMs = 30_000): Traits {
  return { reading: { labels: { reason }, cell: { count: 0, level, oldest_ms: oldestMs } } }
}

/** Divides a degradation among the values of a label. */
export function among(label: keyof WorkLabels, weights: Record<string, number>): Traits {
  const parts = Object.entries(weights)
  return { contributions: parts.map(([value, weight]) => ({ labels: { [label]: value }, weight })) }
}

/** Shows a step as its division, its fault and its share. */
export function stepText({ effect, isJoint, isUpward, of, share }: FindingPart): string {
  const marks = `${isUpward ? ' upward' : ''}${isJoint ? ' joint' : ''}`
  return `${of} → ${faultText(effect)} ${Number(share.toFixed(2))}${marks}`
}
