/** Transactions that wait for a block. A pool never changes: each operation returns another one. */
import { TransactionError } from './errors.ts'
import { type Transaction, type TransactionRules, transactionProblem } from './transaction.ts'

const SIZE_MAX = 10_000

export class TransactionPool {
  /** The oldest first. */
  readonly transactions: readonly Transaction[]
  readonly sizeMax: number

  /** @throws TransactionError for a size that is none, and for more transactions than that */
  constructor(transactions: readonly Transaction[] = [], sizeMax = SIZE_MAX) {
    if (!(sizeMax > 0)) throw new TransactionError('Max size must be positive')
    if (transactions.length > sizeMax)
      throw new TransactionError(
        `${transactions.length} transactions do not fit into a pool of ${sizeMax}`,
      )
    this.transactions = transactions
    this.sizeMax = sizeMax
  }

  /**
   * In a full pool the oldest one makes room. A transaction that is in it already changes nothing.
   */
  add(transaction: Transaction): TransactionPool {
    if (this.find(transaction.transaction_id)?.signature === transaction.signature) return this
    return new TransactionPool(
      [...this.transactions, transaction].slice(-this.sizeMax),
      this.sizeMax,
    )
  }

  remove(transactionId: string): TransactionPool {
    const left = this.transactions.filter(({ transaction_id: id }) => id !== transactionId)
    return new TransactionPool(left, this.sizeMax)
  }

  find(transactionId: string): Transaction | undefined {
    return this.transactions.find(({ transaction_id: id }) => id === transactionId)
  }

  /** The highest fees first, and of equal ones the oldest. */
  byFee(max: number): Transaction[] {
    return this.transactions.toSorted((a, b) => b.fee - a.fee).slice(0, max)
  }

  /** Those that a chain takes at the time `now`. */
  valid(now: number, rules: TransactionRules): Transaction[] {
    return this.transactions.filter(
      (transaction) => transactionProblem(transaction, now, rules) === undefined,
    )
  }
}
