/**
 * Reads and validates the export of a run. Users edit these files, for example to remove secrets.
 */
import { fileURLToPath } from 'node:url'
import { describeThrown, isObject, printable } from '../../core/base/index.ts'
import { FileError, readTextFile } from '../../core/files/index.ts'
import { parseJson } from '../../core/wire/index.ts'
import { CANCEL_SIGNAL, JOB_STATES, type StepRecord } from '../wire/index.ts'
import { RunExportError } from './errors.ts'
import { EXPORT_FORMAT, EXPORT_VERSION, type RunExport } from './run-export.ts'

type Rule = readonly [holds: (value: unknown) => boolean, wanted: string]
type Rules = Readonly<Record<string, Rule>>

const AGAIN = 'export the run again with mpreg workflow export'

const text: Rule = [(value) => typeof value === 'string', 'a string']
const number: Rule = [Number.isFinite, 'a number']
const whole: Rule = [Number.isInteger, 'a whole number']
const list: Rule = [Array.isArray, 'a list']
const texts: Rule = [(value) => Array.isArray(value) && value.every(text[0]), 'a list of strings']
const optional = ([holds, wanted]: Rule): Rule => [
  (value) => value === undefined || holds(value),
  wanted,
]
const oneOf = (words: readonly unknown[]): Rule => [
  (value) => words.includes(value),
  `one of ${words.join(', ')}`,
]
const objectWith = (...names: string[]): Rule => [
  (value) => isObject(value) && names.every((name) => typeof value[name] === 'string'),
  `an object with ${names.join(' and ')}`,
]

const HEAD: Rules = {
  workflow: text,
  id: text,
  exported_at: number,
  state: oneOf(JOB_STATES),
  unwinds: oneOf([true, false]),
  headers: [
    (value) => isObject(value) && Object.values(value).every(text[0]),
    'an object of strings',
  ],
  error: [(value) => value === null || text[0](value), 'a string or null'],
  records: list,
  signals: list,
}
const RECORD: Rules = {
  name: text,
  kind: oneOf(['step', 'call', 'job', 'sleep', 'wait']),
  state: oneOf(['waiting', 'completed', 'failed', 'timed_out']),
  started_at: number,
  at: number,
  after: whole,
  wake_at: optional(number),
  signal: optional(whole),
  note: optional(text),
  inside: optional(text),
  assumed_inside: optional(text),
  relay: optional(text),
  unasked: optional(texts),
  asks: optional(texts),
  error: optional(objectWith('name', 'message')),
  job: optional(objectWith('queue_name', 'job_id')),
}
const SIGNAL: Rules = { name: text, at: number }

/**
 * @param given The path of a file, or what `exportRun` has returned.
 * @throws {RunExportError} If it is not the export of a run, or is damaged.
 */
export async function readExport(given: string | URL | RunExport): Promise<RunExport> {
  if (typeof given !== 'string' && !(given instanceof URL)) return checked(given, 'the export')
  const file = given instanceof URL ? fileURLToPath(given) : given
  const content = await readTextFile(file).catch((cause: unknown) => {
    throw cause instanceof FileError ? new RunExportError(cause.message, { cause }) : cause
  })
  let parsed: unknown
  try {
    parsed = parseJson(content)
  } catch (cause) {
    const isOurs = content.slice(0, 200).includes(`"${EXPORT_FORMAT}"`)
    if (!isOurs) throw foreign(file)
    const why = printable(describeThrown(cause).message, 200)
    throw new RunExportError(`${file} is cut off or damaged (${why}): ${AGAIN}`, { cause })
  }
  return checked(parsed, file)
}

function checked(given: unknown, source: string): RunExport {
  if (!isObject(given) || given.format !== EXPORT_FORMAT) throw foreign(source)
  if (typeof given.version === 'number' && given.version > EXPORT_VERSION)
    throw new RunExportError(
      `${source} has version ${given.version} of the format, and this release reads version ${EXPORT_VERSION}: upgrade mpreg`,
    )
  const problem =
    problemIn(given, { version: oneOf([EXPORT_VERSION]), ...HEAD }, '') ??
    historyProblem(given as unknown as RunExport)
  if (problem === undefined) return given as unknown as RunExport
  throw new RunExportError(`${source} is damaged, because ${problem}: ${AGAIN}`)
}

function historyProblem({ records, signals }: RunExport): string | undefined {
  for (const [place, signal] of signals.entries()) {
    const problem = problemIn(signal, SIGNAL, `signals[${place}]`)
    if (problem !== undefined) return problem
    if (signal.name === CANCEL_SIGNAL && !isObject(signal.value))
      return `signals[${place}].value must be an object`
  }
  for (const [place, record] of records.entries()) {
    const where = `records[${place}]`
    const problem = problemIn(record, RECORD, where)
    if (problem !== undefined) return problem
    const gap = gapBefore(record, place, signals)
    if (gap !== undefined) return `${where} ${gap}`
  }
  return undefined
}

function gapBefore(
  { after, error, kind, signal, state }: StepRecord,
  place: number,
  signals: RunExport['signals'],
): string | undefined {
  if (after > place) return `began after ${after} records, so earlier ones are missing`
  if (signal !== undefined && signals[signal] === undefined)
    return `has used signal ${signal}, which is missing`
  if (state === 'failed' && error === undefined) return 'has failed without an error'
  const lacksOutcome = kind === 'job' && !isObject(signals[signal ?? -1]?.value)
  return state === 'completed' && lacksOutcome ? 'lacks the outcome of its job' : undefined
}

function problemIn(given: unknown, rules: Rules, where: string): string | undefined {
  if (!isObject(given)) return `${where} must be an object`
  const [name, [, wanted] = []] =
    Object.entries(rules).find(([member, [holds]]) => !holds(given[member])) ?? []
  return name && `${where === '' ? name : `${where}.${name}`} must be ${wanted}`
}

function foreign(source: string): RunExportError {
  return new RunExportError(
    `${source} is not the export of a run: write one with mpreg workflow export WORKFLOW ID`,
  )
}
