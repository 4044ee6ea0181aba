/**
 * The document of `GET /investigation`, which the command line and the dashboard show. Its numbers
 * are data, and each `summary` and `label` is made from the members beside it.
 */
import { problem } from './management.ts'
import { caseComparison } from './management-cases.ts'
import { gapFields } from './management-gaps.ts'
import { waitChain } from './management-waits.ts'
import { listedChange, workCoverage } from './management-work.ts'
import {
  amount,
  flag,
  list,
  nullable,
  oneOf,
  optional,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

const compared = record({ before: amount, now: amount })
const period = record({ since: time, until: time })
/** Later releases may add kinds. The operation is empty for kinds that have only one. */
const accountedWork = record({ kind: text, name: text, service: optional(text), operation: text })

/**
 * What an account divides:
 * - `time`: the mean milliseconds of one unit of the work;
 * - `failures`: the share of the units that fail or are lost, from 0 to 1;
 * - `open`: the average number of unfinished units, by what they wait for;
 * - `running`: the average number of running units, by the nested work that they are in;
 * - `held`: the average number of connections or locks that are held, by their holder;
 * - `rate`: the units in a second, by their sender;
 * - `size`: the mean bytes of one unit.
 */
const MEASURES = ['time', 'failures', 'open', 'running', 'held', 'rate', 'size'] as const

/** A kind of answer, such as `nil`, and its share of the requests that could have got it. */
const changedAnswer = record({ kind: text, frequency: compared })

const accountTerm = record({
  /**
   * `child` is nested work, and `transit` is the way to it and back. `sequence` is nested work that
   * no longer overlaps. `rest` is the work's own code, and whatever is not measured.
   */
  is: oneOf(['child', 'wait', 'holder', 'sender', 'transit', 'sequence', 'rest'] as const),
  /** Set for a child. */
  work: optional(accountedWork),
  /** What is waited for. For a holder or a sender, its label `caller`, or else its program. */
  name: optional(text),
  amount: compared,
  /** Its part of the difference in the whole account. It is negative if it moved the other way. */
  share: amount,
  /** Whether it has at least half of the effect, alone or with other children that are repeated. */
  is_cause: flag,
  /** How many of a child one unit has, or how often in a second a holder takes hold. */
  count: optional(compared),
  each_ms: optional(compared),
  grew_by: optional(oneOf(['count', 'duration', 'retries', 'unfinished'] as const)),
  /** Set if the term stands for what a change in this child's answers has added. */
  answer: optional(changedAnswer),
  /** The children that the answer has multiplied. Their own terms do not include that time. */
  led_to: optional(list(accountedWork)),
  label: text,
})
export type AccountTerm = ReadOnly<typeof accountTerm>

const account = record({
  work: accountedWork,
  measure: oneOf(MEASURES),
  amount: compared,
  /** They add up to `amount`. The largest share comes first. */
  terms: list(accountTerm),
  /** For failures, the error that has become most frequent. For refusals, their exception. */
  error: optional(text),
  /** For open work, the highest age that a unit has reached. */
  oldest_ms: optional(amount),
  summary: text,
})
export type Account = ReadOnly<typeof account>

/** What the nodes' processes show about the time of one unit that no child accounts for. */
const restOfTime = record({
  ms: compared,
  /** An upper bound: it charges all processor time of the work's nodes to this work. */
  processor_ms_max: compared,
  /** An estimate: the mean delay of the event loop, once for the unit and once for each child. */
  event_loop_ms: compared,
  /** What remains now if both are taken off. It is a lower bound, as far as the estimate holds. */
  unmeasured_ms_min: amount,
  summary: text,
})
export type RestOfTime = ReadOnly<typeof restOfTime>

const runState = { id: text, state: text, waits_for: list(text) }

const investigatedRun = record({
  ...runState,
  cluster: text,
  queue: text,
  has_ended: flag,
  /** From its submission to its end, or until now. */
  ms: amount,
  error: nullable(text),
  failed_step: nullable(text),
  /** The latest step that has ended. A step is not recorded while it runs. */
  last_step: nullable(text),
  /** It is null unless the reader may see payloads. */
  stack_trace: nullable(text),
  /** The innermost cause in that trace, if it says more than the error. */
  cause: optional(text),
  /** Signals that it has received and not used. */
  unused_signals: list(text),
  /** The runs that hold its slot, and the jobs that it waits for. */
  in_its_way: list(record({ ...runState, queue: text })),
  summary: text,
})
export type InvestigatedRun = ReadOnly<typeof investigatedRun>

/** Something that has not changed enough to matter. */
const ruledOut = record({
  what: oneOf(['child', 'failures', 'time', 'rate', 'event_loop', 'processor', 'change'] as const),
  work: optional(accountedWork),
  /** The measure of `amount`. For `change`, both are absent. */
  measure: optional(oneOf(MEASURES)),
  amount: optional(compared),
  summary: text,
})
export type RuledOut = ReadOnly<typeof ruledOut>

/** Something that the investigation could not see. */
const notMeasured = record({
  what: oneOf([
    'nodes',
    'history',
    'resolution',
    'time',
    'process',
    'remote',
    'steps',
    'changes',
    'payloads',
  ] as const),
  /** A number of nodes or steps, the seconds of the history's resolution, or milliseconds. */
  amount: optional(amount),
  summary: text,
})
export type NotMeasured = ReadOnly<typeof notMeasured>

export const investigation = record({
  /**
   * - `explained`: the chain ends at a cause, or the run's wait or error is known.
   * - `unexplained`: something has changed, but no measured cause has half of it.
   * - `unchanged`: nothing has become worse.
   * - `finding`: the problem's own finding is the answer, and the measurements add no account.
   * - `unknown`: there are no measurements to compare.
   */
  verdict: oneOf(['explained', 'unexplained', 'unchanged', 'finding', 'unknown'] as const),
  /** The effect and its deepest cause. */
  summary: text,
  /** It is null for a problem that names no work, and if there is no problem to investigate. */
  subject: nullable(record({ kind: text, name: text, service: optional(text) })),
  /** The problem with its finding, evidence, consequences and remedy. */
  problem: nullable(problem),
  onset: nullable(record({ at: time, source: oneOf(['problem', 'given', 'found'] as const) })),
  /** The periods that `before` and `now` stand for. For a run, `now` stands for that run. */
  periods: nullable(record({ before: period, now: period })),
  /** The first account is the effect that users meet. Each further one examines the cause above. */
  chain: list(account),
  /** What the unfinished work waits for: the chain of the problem, or else that of a new look. */
  waits: optional(waitChain),
  /** Set for a dependency whose time and failures are as before, but whose answers are not. */
  answer: optional(changedAnswer),
  /** It divides the rest of the last account, if that rest has most of the added time. */
  rest: nullable(restOfTime),
  /** The code that a profile has named. It needs the permission to read profiles. */
  code: nullable(record({ profile: text, node: text, name: text, place: text, share: amount })),
  /** The change that came just before the onset and touched the affected work. */
  change: nullable(listedChange),
  /** Other changes of that time, the latest first. Nothing links them to the effect. */
  other_changes: list(listedChange),
  cases: nullable(caseComparison),
  /** The run or job that was asked for, or else the one that has waited longest. */
  run: nullable(investigatedRun),
  ruled_out: list(ruledOut),
  not_measured: list(notMeasured),
  /** Commands that apply a remedy or show more. */
  commands: list(text),
  ...workCoverage,
  ...gapFields,
})
export type Investigation = ReadOnly<typeof investigation>
