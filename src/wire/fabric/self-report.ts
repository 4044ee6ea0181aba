/**
 * What a node reports of itself with its beat: its vitals, and its problems while it has some.
 *
 * In a large fabric hundreds of beats arrive in a second, since each comes by several ways. So the
 * vitals are one short text, which nodes keep and pass on unread: two characters for each number,
 * to three digits. A node with problems sends an array: this text, then a short array for each of
 * them.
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

/** The start of a node is the epoch of its record. */
export type ReportedVitals = Omit<Vitals, 'started_at'>

/**
 * In this order, each with its smallest value other than zero. The largest is a thousand million
 * times that.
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

/** Printable characters that JSON does not escape, `#` to `~` without the backslash. */
const DIGITS = Array.from({ length: 92 }, (_, at) => String.fromCharCode(35 + at))
  .filter((digit) => digit !== '\\')
  .join('')
/** Newer nodes may add numbers. */
const VITALS = /^(?:[#-[\]-~]{2}){7,14}$/

const UNKNOWN = 0
const ZERO = 1
const FIRST = 2
/** Three digits: 100 to 999. */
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

/** Most problems in one report: who wants to know all asks the node. */
export const REPORTED_PROBLEMS_MAX = 8
const CODE = /^[a-z][a-z0-9_]{0,63}$/
const SUBJECT_CHARACTERS_MAX = 64
/** Escaped, and with the note that it was cut. */
const SUBJECT_TEXT_MAX = 420

/**
 * @param subject empty: the node itself.
 * @param since Unix seconds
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

/** One that can not be read counts as none: the beat beside it holds all the same. */
export const selfReport: Field<SelfReport | undefined> = {
  schema: Type.Optional(Type.Union([Type.String(), Type.Array(Type.Unknown())])),
  usesText: false,
  read: (value) => (value !== undefined && isReport(value) ? value : undefined),
  write: (value) => (value === undefined ? undefined : encodeJson(value)),
}

/** Most bytes that it adds to a frame. */
export function reportBytes(report: SelfReport | undefined): number {
  if (report === undefined) return 0
  return typeof report === 'string' ? report.length + 3 : report.length * PROBLEM_BYTES_MAX
}

const PROBLEM_BYTES_MAX = 600
