/**
 * The report that a node sends about itself with its heartbeat. It contains the node's vitals and
 * any current problems.
 *
 * In a large fabric, hundreds of heartbeats arrive each second, because each one comes over several
 * paths. The vitals are therefore packed into one short string, which nodes store and forward
 * without decoding. Each number takes two characters and has three significant digits. A node with
 * problems sends an array instead, with this string followed by a short array for each problem.
 *
 *     "Tg1SA1@pCLUd%7"
 *     ["Tg1SA1@pCLUd%7",["critical","event_loop_blocked","",1761000000]]
 */
import { Type } from 'typebox'
import { printable } from '../../base/index.ts'
import type { Field } from '../codec/fields.ts'
import { encodeJson } from '../codec/json.ts'
import { PROBLEM_SEVERITIES, type Vitals } from '../monitoring/management.ts'

export type SelfReport = string | readonly [vitals: string, ...problems: ReportedProblem[]]

/** @see reportedProblem */
export type ReportedProblem = readonly [
  severity: (typeof PROBLEM_SEVERITIES)[number],
  code: string,
  subject: string,
  since: number,
]

/**
 * The vitals in a report. They omit the node's start time, which is already the epoch of its
 * record.
 */
export type ReportedVitals = Omit<Vitals, 'started_at'>

/**
 * The vitals in wire order, each with the smallest non-zero value that it can represent. The
 * largest value is 10^9 times that.
 */
const UNITS = {
  calls_per_second: 0.01,
  failed_percent: 0.01,
  p95_ms: 0.01,
  loop_delay_ms: 0.01,
  cpu_percent: 0.01,
  memory_bytes: 1_000,
  messages_waiting: 1,
} satisfies Record<keyof ReportedVitals, number>
const MEMBERS = Object.entries(UNITS) as readonly (readonly [keyof ReportedVitals, number])[]

/**
 * The digits of the encoding: the printable characters from `#` to `~` except the backslash, none
 * of which JSON escapes.
 */
const DIGITS = Array.from({ length: 92 }, (_, at) => String.fromCharCode(35 + at))
  .filter((digit) => digit !== '\\')
  .join('')
/** Matches packed vitals. It allows extra numbers, which newer nodes may add. */
const VITALS = /^(?:[#-[\]-~]{2}){7,14}$/

const UNKNOWN = 0
const ZERO = 1
const FIRST = 2
/** The number of three-digit mantissas, which run from 100 to 999. */
const STEPS = 900
const EXPONENT_MAX = 8

export function packVitals(vitals: ReportedVitals): string {
  let text = ''
  for (const [name, unit] of MEMBERS) {
    const code = codeOf(vitals[name], unit)
    text += `${DIGITS[Math.floor(code / DIGITS.length)]}${DIGITS[code % DIGITS.length]}`
  }
  return text
}

function codeOf(value: number | null, unit: number): number {
  if (value === null || !Number.isFinite(value)) return UNKNOWN
  const units = value / unit
  if (units < 0.5) return ZERO
  const [digits = '', exponent = ''] = Math.max(1, units).toExponential(2).split('e')
  if (Number(exponent) > EXPONENT_MAX) return FIRST + STEPS * (EXPONENT_MAX + 1) - 1
  return FIRST + STEPS * Number(exponent) + Math.round(Number(digits) * 100) - 100
}

export function reportedVitals(report: SelfReport): ReportedVitals {
  const text = typeof report === 'string' ? report : report[0]
  return Object.fromEntries(
    MEMBERS.map(([name, unit], at) => {
      const code =
        DIGITS.indexOf(text.charAt(2 * at)) * DIGITS.length +
        DIGITS.indexOf(text.charAt(2 * at + 1))
      return [name, numberOf(code, unit)]
    }),
  ) as unknown as ReportedVitals
}

function numberOf(code: number, unit: number): number | null {
  if (code < ZERO) return null
  if (code === ZERO) return 0
  const digits = ((code - FIRST) % STEPS) + 100
  return Number((digits * 10 ** (Math.floor((code - FIRST) / STEPS) - 2) * unit).toPrecision(3))
}

const NONE: readonly ReportedProblem[] = []

export function reportedProblems(report: SelfReport): readonly ReportedProblem[] {
  return typeof report === 'string' ? NONE : (report.slice(1) as ReportedProblem[])
}

/** The maximum number of problems in one report. To get all of them, query the node itself. */
export const REPORTED_PROBLEMS_MAX = 8
const CODE = /^[a-z][a-z0-9_]{0,63}$/
const SUBJECT_CHARACTERS_MAX = 64
/**
 * The maximum length of a subject after it has been escaped and the truncation note has been added.
 */
const SUBJECT_TEXT_MAX = 420

/**
 * @param subject What the problem concerns, or an empty string for the node itself.
 * @param since The time at which the problem began, in Unix seconds.
 */
export function reportedProblem(
  severity: ReportedProblem[0],
  code: string,
  subject: string,
  since: number,
): ReportedProblem {
  return [severity, code, printable(subject, SUBJECT_CHARACTERS_MAX), Math.round(since)]
}

function isProblem(value: unknown): value is ReportedProblem {
  if (!Array.isArray(value)) return false
  const [severity, code, subject, since] = value as readonly unknown[]
  return (
    PROBLEM_SEVERITIES.includes(severity as ReportedProblem[0]) &&
    typeof code === 'string' &&
    CODE.test(code) &&
    typeof subject === 'string' &&
    subject.length <= SUBJECT_TEXT_MAX &&
    printable(subject, SUBJECT_TEXT_MAX) === subject &&
    Number.isSafeInteger(since)
  )
}

function isReport(value: unknown): value is SelfReport {
  if (typeof value === 'string') return VITALS.test(value)
  if (!Array.isArray(value) || value.length > 1 + REPORTED_PROBLEMS_MAX) return false
  const [text, ...problems] = value as readonly unknown[]
  return typeof text === 'string' && VITALS.test(text) && problems.every(isProblem)
}

/**
 * The field that holds a self-report. An invalid report is treated as absent, so that the heartbeat
 * that carries it is still accepted.
 */
export const selfReport: Field<SelfReport | undefined> = {
  schema: Type.Optional(Type.Union([Type.String(), Type.Array(Type.Unknown())])),
  usesText: false,
  read: (value) => (value !== undefined && isReport(value) ? value : undefined),
  write: (value) => (value === undefined ? undefined : encodeJson(value)),
}

/** Returns the maximum number of bytes that the report adds to a frame. */
export function reportBytes(report: SelfReport | undefined): number {
  if (report === undefined) return 0
  return typeof report === 'string' ? report.length + 3 : report.length * PROBLEM_BYTES_MAX
}

const PROBLEM_BYTES_MAX = 600
