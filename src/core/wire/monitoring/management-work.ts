/**
 * The table of measurements as the management API serves it under `/work`: added up over the nodes
 * of the fabric, and turned into rates and quantiles.
 */
import { problem } from './management.ts'
import { gapFields } from './management-gaps.ts'
import {
  amount,
  count,
  flag,
  list,
  mapOf,
  nullable,
  oneOf,
  optional,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'
import { WORK_KINDS } from './work-kinds.ts'

/** What work can be split by. `caller` is the calling function or handler, or else the program. */
export const WORK_SPLITS = [
  'node',
  'version',
  'release',
  'caller',
  'program',
  'entry',
  'key',
  'reason',
  'name',
  'statement',
  'service',
] as const
export type WorkSplit = (typeof WORK_SPLITS)[number]

export const WORK_MEASURES = [
  'per_second',
  'failed_percent',
  'p50_ms',
  'p95_ms',
  'wait_p95_ms',
  'lost_per_second',
] as const
export type WorkMeasure = (typeof WORK_MEASURES)[number]

const perMeasure = <S>(schema: S) =>
  Object.fromEntries(WORK_MEASURES.map((name) => [name, schema])) as Record<WorkMeasure, S>

const workSubject = {
  kind: oneOf(WORK_KINDS),
  name: text,
  /** The service of a route. */
  service: optional(text),
}

/** The numbers of some work over a range of time. Shares and durations of no work are null. */
const workNumbers = record({
  ...perMeasure(nullable(amount)),
  count,
  failures: count,
  /** The 95th percentile of the time outside nested calls, or null if there were none. */
  own_p95_ms: nullable(amount),
  bytes: count,
  /** The average size of a message, publication or answer, where sizes are measured. */
  mean_bytes: optional(amount),
  /** The work that was not done, by reason. */
  losses: mapOf(count),
  /** The most frequent errors first. */
  errors: list(record({ example: text, count })),
  /** The answers of a dependency that were no failures, the most frequent kind first. */
  answers: optional(list(record({ kind: text, count }))),
  /**
   * The average of an amount that is read and not counted, such as the open runs of a workflow. For
   * a resource, it is the average of one process.
   */
  level: optional(amount),
  limit: optional(amount),
  /** The highest age that one of the counted things reached. */
  oldest_ms: optional(amount),
})
export type WorkNumbers = ReadOnly<typeof workNumbers>

export const workSummary = record({
  ...workSubject,
  /** The step of the work, such as `send` or `handle`. It is empty for kinds that have only one. */
  operation: text,
  /** The value of the label that was given as `by`, or null if the work has no such label. */
  label: nullable(text),
  ...workNumbers.properties,
})
export type WorkSummary = ReadOnly<typeof workSummary>

const points = list(nullable(amount))

const workLine = record({
  label: nullable(text),
  /** The numbers of the whole range. */
  numbers: workNumbers,
  /** Each list has one value for each of the `times`. */
  values: record({
    ...perMeasure(points),
    mean_bytes: optional(points),
    level: optional(points),
    limit: optional(points),
    oldest_ms: optional(points),
  }),
})
export type WorkLine = ReadOnly<typeof workLine>

/** The range in which eight of ten steps lay during a reference period. */
const usualWork = record({
  since: time,
  until: time,
  ranges: record(perMeasure(nullable(record({ low: amount, high: amount })))),
})
export type UsualWork = ReadOnly<typeof usualWork>

/** An operation whose trace was kept. `/timelines/{id}` shows it until newer ones replace it. */
const workExample = record({
  id: text,
  /** The end of its step. */
  at: time,
  /** Its duration, or null if it failed. */
  ms: nullable(amount),
})
export type WorkExample = ReadOnly<typeof workExample>

const operationSeries = record({
  operation: text,
  all: workLine,
  /** The parts of `all` by the label that was given as `by`. */
  parts: list(workLine),
  /** Null until there is enough history. */
  usual: nullable(usualWork),
  /** At most one slow and one failed example for each step, the oldest first. */
  examples: optional(list(workExample)),
})
export type OperationSeries = ReadOnly<typeof operationSeries>

/** A deploy, setting, start or action. Equal changes at several nodes are listed once for each. */
export const listedChange = record({
  at: time,
  kind: text,
  summary: text,
  subjects: optional(list(record(workSubject))),
  labels: record({
    service: optional(text),
    node: optional(text),
    program: optional(text),
    release: optional(text),
    version: optional(text),
  }),
})
export type ListedChange = ReadOnly<typeof listedChange>

/** An edge of the call graph. */
export const workEdge = record({
  /** `KIND:NAME`, where the kind is `program` or a kind of work. */
  from: text,
  to: text,
  /** The service of an end that is a route. */
  from_service: optional(text),
  to_service: optional(text),
  ...workNumbers.properties,
})
export type WorkEdge = ReadOnly<typeof workEdge>

const systemPlace = record({
  /** `service:NAME`, or an end of the call graph. The edges of the map have it as their ends. */
  id: text,
  /**
   * A `host` is outside the fabric. A `dependency` is measured under a name that is no address. A
   * `function` is a place of its own only if its service is not known.
   */
  is: oneOf([
    ...(['service', 'store', 'host', 'dependency'] as const),
    ...(['queue', 'topic', 'function', 'program'] as const),
  ] as const),
  name: text,
  /** For a service, how many of its instances are running now, and their releases. */
  instances: optional(count),
  releases: optional(list(text)),
})
export type SystemPlace = ReadOnly<typeof systemPlace>

/** The services and what they use. An edge has the numbers that its caller has measured. */
export const systemMap = record({ places: list(systemPlace), edges: list(workEdge) })
export type SystemMap = ReadOnly<typeof systemMap>

export const resourceRow = record({
  node: text,
  resource: text,
  name: optional(text),
  used: amount,
  limit: amount,
  /** Set if the resource makes room by itself, so that it is normal for it to be full. */
  evicts: optional(flag),
  setting: optional(text),
  users: optional(list(record({ program: text, used: amount }))),
})
export type ResourceRow = ReadOnly<typeof resourceRow>

/** A measure that differed clearly from the hour before. It describes, and is no verdict. */
const workMove = record({
  ...workSubject,
  operation: text,
  measure: oneOf(WORK_MEASURES),
  before: amount,
  during: amount,
  summary: text,
})
export type WorkMove = ReadOnly<typeof workMove>

/** Says how complete an answer is. */
export const workCoverage = { asked: count, answered: count }
/** The range that an answer covers, which is aligned to the resolution of the history. */
export const workRange = {
  since: time,
  until: time,
  known_since: time,
  ...workCoverage,
  ...gapFields,
}

export const workSeries = record({
  ...workRange,
  step_seconds: amount,
  /** The end of each step. */
  times: list(time),
  operations: list(operationSeries),
})
export type WorkOverTime = ReadOnly<typeof workSeries>

export const workMoment = record({
  ...workRange,
  /** The problems that were open at any time in the range, including those that are over. */
  problems: list(problem),
  /** The changes in the range and in the 15 minutes before it, the latest first. */
  changes: list(listedChange),
  moves: list(workMove),
})
export type WorkMoment = ReadOnly<typeof workMoment>
