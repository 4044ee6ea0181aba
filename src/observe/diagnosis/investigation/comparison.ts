/** The rows of the whole fabric before and after an onset, from which all accounts are made. */
import { callerLabel } from '../../../core/base/index.ts'
import type {
  Account,
  AccountTerm,
  WorkKind,
  WorkRow,
  WorkSubject,
} from '../../../core/wire/index.ts'
import { operationOf } from '../accounts/entries.ts'
import { type Books, Sheet } from '../accounts/sheet.ts'
import type { Series } from '../detectors/slices.ts'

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

  rowsOf(time: 'before' | 'now', { kind, name, operation }: Work): WorkRow[] {
    return this[time].rows.filter(
      (row) => row.kind === kind && row.name === name && operationOf(row) === operation,
    )
  }
}

export function shownWork({ kind, name, operation = '' }: Work): Account['work'] {
  return { kind, name, operation }
}

export function workOf({ kind, name, operation }: Account['work']): Series {
  return { kind: kind as WorkKind, name, operation: operation || undefined }
}
