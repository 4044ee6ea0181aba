/** Explains one ledger block: its contents, who signed it, and whether it is unchanged. */
import type { Explanation } from '../../../core/telemetry/index.ts'
import { type Block, blockInconsistency } from '../chain/block.ts'
import type { Chain } from '../chain/chain.ts'
import { payloadOf, type Transaction } from '../chain/transaction.ts'

const PAYLOAD_SHOWN_MAX = 200
const TRANSACTIONS_SHOWN_MAX = 50

/** Matches an abbreviated hash, such as those that listings show. */
const HASH_START = /^[0-9a-f]{16,63}$/

/**
 * Builds the explanation for one block.
 * @param asked A height, a block hash or at least its first 16 digits, or a transaction id.
 */
export function explainBlock(chain: Chain, asked: string): Explanation {
  const block = /^\d{1,15}$/.test(asked)
    ? chain.at(Number(asked))
    : (chain.withHash(asked) ?? chain.find(asked)?.block ?? withHashStart(chain, asked))
  if (block === undefined) {
    const reason = `chain ${chain.id} has blocks 0 to ${chain.height}, and none of them has this height, hash or transaction`
    return {
      kind: 'block',
      name: asked,
      verdict: 'unknown',
      reason,
      since: null,
      candidates: [],
      next: [],
    }
  }
  const problem = blockInconsistency(block) ?? linkProblem(chain, block)
  const { block_hash, height, miner, previous_hash, timestamp, transactions } = block
  return {
    kind: 'block',
    name: asked,
    verdict: problem === undefined ? 'sound' : 'changed',
    reason:
      problem ?? `its hash matches its content, and it links correctly to the neighbouring blocks`,
    since: timestamp,
    evidence: [
      { what: 'block', at: null, text: `${height} of chain ${chain.id}, made by ${miner}` },
      { what: 'hash', at: null, text: block_hash },
      { what: 'follows', at: null, text: previous_hash || 'nothing: it is the first one' },
      { what: 'next', at: null, text: chain.at(height + 1)?.block_hash ?? 'none yet' },
    ],
    candidates: transactions.slice(0, TRANSACTIONS_SHOWN_MAX).map(shownTransaction),
    next: [],
  }
}

function withHashStart(chain: Chain, asked: string): Block | undefined {
  return HASH_START.test(asked)
    ? chain.blocks().find(({ block_hash: hash }) => hash.startsWith(asked))
    : undefined
}

function linkProblem(
  chain: Chain,
  { block_hash, height, previous_hash }: Block,
): string | undefined {
  const before = chain.at(height - 1)
  if (before !== undefined && before.block_hash !== previous_hash)
    return `it follows ${previous_hash}, but block ${height - 1} is ${before.block_hash}`
  const after = chain.at(height + 1)
  return after === undefined || after.previous_hash === block_hash
    ? undefined
    : `block ${height + 1} follows ${after.previous_hash}, not this one`
}

function shownTransaction(transaction: Transaction): Explanation['candidates'][number] {
  const { operation_type: type, receiver, sender, signature } = transaction
  const signed =
    signature === ''
      ? { code: 'unsigned', text: 'is not signed' }
      : { code: 'signed', text: `is signed with the key ${transaction.public_key}` }
  return {
    id: transaction.transaction_id,
    cluster_id: null,
    qualifies: true,
    chosen: signature !== '',
    reasons: [{ code: type, text: `${type} of ${sender} for ${receiver}` }, signed],
    facts: { payload: Buffer.from(payloadOf(transaction)).toString().slice(0, PAYLOAD_SHOWN_MAX) },
  }
}
