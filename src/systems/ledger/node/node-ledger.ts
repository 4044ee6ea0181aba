/** The ledger API of a node in this process. */
import type { Block } from '../chain/block.ts'
import type { Signer } from '../chain/keys.ts'
import type { Ledger } from '../chain/ledger.ts'
import type { OperationType } from '../chain/transaction.ts'
import type { DaoInit } from '../dao/dao.ts'
import type { Governance } from '../dao/governance.ts'

/** A chain that this node keeps, in which every transaction is signed and every block sealed. */
export interface NodeLedger extends Ledger {
  /** The key of this node. It signs what the node records, and votes of its organisations. */
  readonly signer: Signer
  /**
   * Puts something on record in the name of this node: JSON, signed, in a block of its own.
   * @returns the block, once it is stored
   * @throws StorageError, TransactionError for more than 1 MiB (by way of the promise)
   */
  record(data: unknown, options?: RecordOptions): Promise<Block>
  /**
   * An organisation that votes on this ledger. After a restart it is as the ledger has it.
   * @throws DaoError, ChainError
   */
  govern(
    organisation: Omit<DaoInit, 'chain' | 'organisation' | 'signer'> & { readonly id: string },
  ): Governance
}

export interface RecordOptions {
  /** Whom it is about, or for; default: the cluster of the node. */
  readonly receiver?: string | undefined
  /** Default: `message`. */
  readonly type?: OperationType | undefined
}
