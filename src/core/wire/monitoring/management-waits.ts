/** What unfinished work waits for, and who holds that, as the management API shows it. */
import {
  amount,
  count,
  flag,
  list,
  nullable,
  optional,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

const waitLink = record({
  /** The work that waits. In each link but the first, it holds what the one before waits for. */
  who: text,
  /** Words that fit after "waits for". It is null if the work waits for nothing that is known. */
  waits_for: nullable(text),
  /** The median time of that wait, or else that of the hold. */
  ms: amount,
  summary: text,
})
export type WaitLink = ReadOnly<typeof waitLink>

export const waitChain = record({
  /** When the nodes were asked. */
  at: time,
  links: list(waitLink),
  /**
   * Why the chain ends. Later releases may add values.
   * - `holder`: the last work waits for nothing that is measured.
   * - `leak`: it has ended without releasing what it holds.
   * - `circle`: it waits for something that is earlier in the chain.
   * - `edge`: it waits for something without a known holder, such as a host or a signal.
   * - `divided`: no single wait has half of it.
   */
  end: text,
  /** The name of what is at the end, such as a host, a function or an application. */
  subject: text,
  /** The machine or process, if the subject is local to one, as `localhost` or a thread pool is. */
  place: optional(text),
  /** The name of most of the work in the last link. */
  work: text,
  /** Whether the end has lasted so long that it counts as the cause. */
  is_cause: flag,
  /** Whether any work in the chain holds something that other work competes for. */
  is_contended: flag,
  /** Whether a node or the database did not answer, so that the chain may go further. */
  is_partial: flag,
  /** The end of the chain, in one sentence. */
  summary: text,
  remedy: text,
})
export type WaitChain = ReadOnly<typeof waitChain>

export const openWorkRow = record({
  node: text,
  kind: text,
  name: text,
  /** The queue and the id of a message, job or run. */
  job: nullable(record({ queue: text, id: text })),
  /** The number of similar operations that the row stands for. It describes the oldest of them. */
  count,
  text,
  ms: amount,
  /** Whether the request has ended, although its code still holds or awaits something. */
  has_ended: flag,
  waits_for: nullable(text),
  waited_ms: nullable(amount),
  held_by: nullable(text),
})
export type OpenWorkRow = ReadOnly<typeof openWorkRow>
