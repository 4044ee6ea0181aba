/** The deploys, settings, starts and actions that charts mark. */
import type { ListedChange } from '../../../src/core/wire/monitoring/management-work.ts'
import type { WorkKind } from '../../../src/core/wire/monitoring/work-kinds.ts'
import type { RangeQuery } from '../range.ts'
import { useAnswer } from './answer.ts'

/** Selects the work that matches all the members that are given. */
export interface WorkScope {
  readonly kind?: WorkKind | undefined
  readonly name?: string | undefined
  readonly cluster?: string | undefined
  readonly service?: string | undefined
  /** The name of a node. */
  readonly node?: string | undefined
  readonly program?: string | undefined
}

/** The table of measurements has new numbers this often. */
export const WORK_EVERY_MS = 10_000

/** A long range costs every node much more to read, and its steps are minutes long anyway. */
export function everyMsOf({ from = 0, last, to = Date.now() / 1000 }: RangeQuery): number {
  return (last ?? to - from) > 4 * 3_600 ? 12 * WORK_EVERY_MS : WORK_EVERY_MS
}

/** Returns the changes that may have touched the work, the latest first. */
export function useChanges(range: RangeQuery, scope: WorkScope = {}): readonly ListedChange[] {
  const { answer } = useAnswer('/work/changes', { query: range }, WORK_EVERY_MS).value
  return (answer?.changes ?? []).filter((change) => touches(change, scope))
}

function touches(change: ListedChange, scope: WorkScope): boolean {
  const { kind, name, node, program, service } = scope
  const { labels, subjects } = change
  // Programs come and go all the time, and a function does not run in them.
  const isProgramStart = change.kind === 'start' && labels.program !== undefined
  if (isProgramStart && kind === 'call' && program === undefined) return false
  if (node !== undefined && labels.node !== node) return false
  if (service !== undefined && (labels.service ?? service) !== service) return false
  if (program !== undefined && (labels.program ?? program) !== program) return false
  return name === undefined || (subjects?.some((subject) => subject.name === name) ?? true)
}
