/**
 * Defines a doctor rule declaratively, like a table row: `find` selects the cases from the facts,
 * and each other column computes one field of the finding for a case.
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
 * The `node` column defaults to the case's `node` property, and the subject defaults to the node.
 * The finding links to the node's page unless `subjects` specifies others.
 */
import { type Examination, type Refused, refusalLine } from './examination.ts'
import type { FactsCheck } from './facts/facts-shape.ts'
import type { Finding } from './finding.ts'
import { subjects } from './subjects.ts'
import type { SystemDoctor } from './system-doctor.ts'

/** Either a constant for all cases or a function of one case. */
type Column<Case, Value> = Value | ((one: Case) => Value)

type Found = Omit<Finding, 'evidence' | 'node' | 'subject' | 'subjects'> &
  Partial<Pick<Finding, 'evidence' | 'node' | 'subject' | 'subjects'>>

type Columns<Case> = {
  readonly [Name in keyof Found]: Column<Case, Found[Name] | undefined>
}

export type RuleColumns<Exam, Case> = Columns<Case> & {
  /** Stable name of the kind of fault. */
  readonly code: string
  /** Returns all cases found in the facts, each with the data that the other columns need. */
  readonly find: (exam: Exam) => readonly Case[]
} & (Case extends { readonly node: string } ? unknown : { readonly node: unknown })

export interface PartialRule<Exam> {
  readonly code: string
  readonly examine: (exam: Exam) => readonly Finding[]
}

export interface Rule<Facts extends object = object> {
  readonly code: string
  examine(exam: Examination<Facts>): readonly Finding[]
}

export function rule<Facts extends object, Case>(
  columns: RuleColumns<Examination<Facts>, Case>,
): Rule<Facts> {
  return partialRule(columns)
}

/** Creates a rule that needs only some of a node's facts, so that a worker can apply it too. */
export function partialRule<Exam, Case>({
  code,
  find,
  ...columns
}: RuleColumns<Exam, Case>): PartialRule<Exam> {
  const named = Object.entries<Column<Case, unknown>>(columns)
  return {
    code,
    examine: (exam) =>
      find(exam).map((one) => {
        const { node: own } = one as { readonly node?: unknown }
        const values = named
          .map(([name, column]) => [name, isComputed(column) ? column(one) : column] as const)
          .filter(([, value]) => value !== undefined)
        const found = { node: own, ...Object.fromEntries(values) } as Found & Pick<Finding, 'node'>
        const { node } = found
        return { subject: node, subjects: [subjects.node(node)], evidence: [], ...found, code }
      }),
  }
}

/** The columns shared by most rules about refusals. */
export const refusalColumns = {
  severity: 'warning',
  node: ({ by }: Refused) => by.node_id,
  subject: ({ refusal }: Refused) => refusal.subject,
  evidence: (refused: Refused) => [refusalLine(refused)],
} as const

/** Builds a system's doctor from declarative rules. */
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
