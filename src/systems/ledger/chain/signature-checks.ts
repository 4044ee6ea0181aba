/** Signatures that other threads check, in the order of their blocks. */
import { BlockError } from './errors.ts'
import { isSignedApart } from './keys.ts'
import {
  type CheckSignature,
  signingText,
  type Transaction,
  wrongSignature,
} from './transaction.ts'

interface Check {
  readonly height: number
  readonly transaction: Transaction
  readonly fits: Promise<boolean>
}

export function createSignatureChecks() {
  let checks: Check[] = []
  let height = 0
  const check: CheckSignature = (transaction) => {
    const fits = isSignedApart(
      transaction.public_key,
      transaction.signature,
      signingText(transaction),
    )
    checks.push({ height, transaction, fits })
    return undefined
  }
  return {
    /** Begins to check those of the block at a height, and objects to none. */
    of(next: number): CheckSignature {
      height = next
      return check
    },
    /**
     * Resolves when at most `most` are not known yet.
     * @throws BlockError for the first one that does not fit (by way of the promise)
     */
    async settled(most: number): Promise<void> {
      const due = checks.slice(0, Math.max(0, checks.length - most))
      checks = checks.slice(due.length)
      for (const { fits, height: at, transaction } of due) {
        if (await fits) continue
        const what = `transaction ${transaction.transaction_id}: ${wrongSignature(transaction)}`
        throw new BlockError(`Invalid block at height ${at}: ${what}`, { height: at })
      }
    },
  }
}
