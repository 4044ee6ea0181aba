/** The rows of the whole fabric before and after an onset, from which all accounts are made. */
import { callerLabel, identityOf } from '../../../core/base/index.ts'
import type {
  Account,
  AccountTerm,
  WorkKind,
  WorkRow,
  WorkSubject,
} from '../../../core/wire/index.ts'
import { operationOf } from './entries.ts'
import { type Books, Sheet } from './sheet.ts'

export interface Measured {
  readonly rows: readonly WorkRow[]
  readonly seconds: number
}

/** One operation of a subject. */
export interface Work extends WorkSubject {
  readonly operation?: string | undefined
}

export type AccountMeasure = Account['measure']

/** What an account is asked to divide. */
export interface Lead {
  readonly work: Work
  readonly measure: AccountMeasure
}

/** These parts of the document do not have their sentences yet. */
export type Term = Omit<AccountTerm, 'label'>
export type Link = Omit<Account, 'summary' | 'terms'> & { readonly terms: readonly Term[] }

export class Comparison {
  readonly before: Measured
  readonly now: Measured
  readonly #books = new Map<string, Books>()

  constructor(before: Measured, now: Measured) {
    this.before = before
    this.now = now
  }

  booksOf(subject: WorkSubject): Books {
    const sheet = ({ rows, seconds }: Measured) => Sheet.of(subject, rows, seconds)
    const key = callerLabel(subject)
    const books = this.#books.get(key) ?? { before: sheet(this.before), now: sheet(this.now) }
    this.#books.set(key, books)
    return books
  }

  rowsOf(time: 'before' | 'now', work: Work): WorkRow[] {
    const label = callerLabel(work)
    return this[time].rows.filter(
      (row) => callerLabel(row) === label && operationOf(row) === work.operation,
    )
  }
}

export function shownWork(work: Work): Account['work'] {
  return { ...identityOf(work), operation: work.operation ?? '' }
}

export function workOf(work: Account['work']): Work & { readonly operation: string | undefined } {
  return {
    ...identityOf(work),
    kind: work.kind as WorkKind,
    operation: work.operation || undefined,
  }
}
