/** Errors for invalid ledger records. Each one says where the problem is. */
import { MpregError } from '../../../core/wire/index.ts'

export class TransactionError extends MpregError {
  override readonly name = 'TransactionError'
  readonly code = 'invalid_transaction'
}

/** A block cannot be created, decoded or added. */
export class BlockError extends MpregError {
  override readonly name = 'BlockError'
  readonly code = 'invalid_block'
  /** The block's height, or undefined if it could not be read. */
  readonly height: number | undefined

  constructor(
    message: string,
    { height, ...options }: ErrorOptions & { readonly height?: number | undefined } = {},
  ) {
    super(message, options)
    this.height = height
  }
}

/** A chain is missing, has no blocks, or is not the expected chain. */
export class ChainError extends MpregError {
  override readonly name = 'ChainError'
  readonly code = 'invalid_chain'
}
