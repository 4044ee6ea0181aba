/** Records a queue's events as blocks in its ledger. */
import type { Env } from '../../../core/base/index.ts'
import { createSigner, generateKeyPair, type Signer } from '../chain/keys.ts'
import type { Ledger } from '../chain/ledger.ts'
import { createTransaction, type OperationType, signTransaction } from '../chain/transaction.ts'

export interface RecordedStep {
  readonly sender: string
  readonly receiver: string
  readonly type: OperationType
  readonly fee: number
  readonly miner: string
}

/** Records one transaction in its own block, and resolves once the block is stored. */
export type RecordInBlock = (step: RecordedStep, data: object) => Promise<void>

/**
 * Creates the function that records a queue's events. The queue is responsible for its records, so
 * it signs them with its own key regardless of the sender.
 */
export function recordingIn(
  env: Pick<Env, 'clock' | 'random'>,
  ledger: Ledger,
  signer: Signer,
): RecordInBlock {
  return async ({ fee, miner, receiver, sender, type }, data) => {
    const transaction = createTransaction(env, {
      sender,
      receiver,
      operation_type: type,
      fee,
      data,
    })
    const isSigned = ledger.chain.crypto.require_signatures
    await ledger.append(miner, [isSigned ? signTransaction(transaction, signer) : transaction])
  }
}

export function newSigner(env: Pick<Env, 'random'>): Signer {
  return createSigner(generateKeyPair(env).private_key)
}
