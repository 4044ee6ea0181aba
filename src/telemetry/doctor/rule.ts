/**
 * A rule of the doctor as a row: how its cases are found in the facts, and a column for each thing
 * that is reported about a case.
 *
 *     rule({
 *       code: 'disk_slow',
 *       find: ({ nodes }: Examination<DiskFacts>) =>
 *         nodes.filter(({ disk_ms = 0 }) => disk_ms > 200),
 *       severity: 'warning',
 *       node: ({ node_id }) => node_id,
 *       …
 *     })
 *
 * Without the column `node`, it is the `node` of the case. Without a subject, a rule is about the
 * node. The page of the node is linked unless `subjects` names others.
 */
import { type Examination, type Refused, refusalLine } from './examination.ts'
import type { FactsCheck } from './facts/facts-shape.ts'
import type { Suspicion } from './finding.ts'
import { subjects } from './subjects.ts'
import type { SystemDoctor } from './system-doctor.ts'

/** The same for all cases, or computed from one. */
type Column<Case, Value> = Value | ((one: Case) => Value)

type Suspected = Omit<Suspicion, 'evidence' | 'id' | 'node' | 'subject' | 'subjects'> &
  Partial<Pick<Suspicion, 'evidence' | 'node' | 'subject' | 'subjects'>>

type Columns<Case> = {
  readonly [Name in keyof Suspected]: Column<Case, Suspected[Name] | undefined>
}

export type RuleColumns<Facts extends object, Case> = Columns<Case> & {
  /** Stable name of the kind of fault. */
  readonly code: string
  /** All cases in the facts, each with what the other columns need. */
  readonly find: (exam: Examination<Facts>) => readonly Case[]
} & (Case extends { readonly node: string } ? unknown : { readonly node: unknown })

export interface Rule<Facts extends object = object> {
  readonly code: string
  examine(exam: Examination<Facts>): readonly Suspicion[]
}

export function rule<Facts extends object, Case>({
  code,
  find,
  ...columns
}: RuleColumns<Facts, Case>): Rule<Facts> {
  const named = Object.entries<Column<Case, unknown>>(columns)
  return {
    code,
    examine: (exam) =>
      find(exam).map((one) => {
        const { node: own } = one as { readonly node?: unknown }
        const values = named
          .map(([name, column]) => [name, isComputed(column) ? column(one) : column] as const)
          .filter(([, value]) => value !== undefined)
        const suspected = { node: own, ...Object.fromEntries(values) } as Suspected &
          Pick<Suspicion, 'node'>
        const { node } = suspected
        return { subject: node, subjects: [subjects.node(node)], evidence: [], ...suspected, code }
      }),
  }
}

/** Columns of most rules about what nodes have refused. */
export const refusalColumns = {
  severity: 'warning',
  node: ({ by }: Refused) => by.node_id,
  subject: ({ refusal }: Refused) => refusal.subject,
  evidence: (refused: Refused) => [refusalLine(refused)],
} as const

/** The doctor of a system whose rules are rows. */
export function doctorOf<Facts extends object>(
  facts: FactsCheck,
  rules: readonly Rule<Facts>[],
): SystemDoctor<Facts> {
  return {
    codes: [...new Set(rules.map(({ code }) => code))],
    facts,
    examine: (exam) => rules.flatMap((one) => one.examine(exam)),
  }
}

function isComputed<Case>(column: Column<Case, unknown>): column is (one: Case) => unknown {
  return typeof column === 'function'
}
