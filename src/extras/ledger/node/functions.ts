/**
 * Exposes a node's ledger to remote applications. They can read its blocks to verify them
 * independently, and submit signed transactions.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { type Block, blockJson } from '../chain/block.ts'
import type { Chain } from '../chain/chain.ts'
import { chainRow } from '../chain/chain-store.ts'
import { spacedJson } from '../chain/text.ts'

export interface LedgerFunctionsDeps {
  readonly clusterId: string
  readonly chain: () => Chain
  readonly publicKey: () => string
  /**
   * Records a signed transaction. Rejects with TransactionError, BlockError or StorageError if it
   * is refused or cannot be stored.
   * @returns The block that contains the transaction.
   */
  readonly submit: (transaction: unknown) => Promise<Block>
}

const BLOCKS_MAX = 100
/** The size limit of one response, which must fit into a frame. */
const CHARACTERS_MAX = 500_000

export function ledgerFunctions(deps: LedgerFunctionsDeps): SystemFunction[] {
  const { chain, clusterId, publicKey, submit } = deps
  return [
    {
      name: 'ledger_status',
      run: () => {
        const { height, ...row } = { ...chainRow(chain()), ...chain().summary() }
        return new RawJson(spacedJson({ ...row, height, public_key: publicKey() }))
      },
      options: {
        doc: 'Which chain this node keeps, how long it is, and the key that signs for the node.',
        params: {},
        returns: 'dict',
      },
    },
    {
      name: 'ledger_blocks',
      run: (height: number, count: number) =>
        new RawJson(`[${blockTexts(chain(), height, count).join(', ')}]`),
      options: {
        doc: 'Returns blocks of the chain, starting at a given height.',
        params: {
          height: { type: 'int', default: 0, doc: 'height of the first block' },
          count: {
            type: 'int',
            default: BLOCKS_MAX,
            doc: `number of blocks, at most ${BLOCKS_MAX}; fewer if they are large`,
          },
        },
        returns: 'list',
      },
    },
    {
      name: 'ledger_submit',
      run: async (transaction: unknown) => {
        const { block_hash, height } = await submit(transaction)
        return { height, block_hash }
      },
      options: {
        doc: 'Records a signed transaction, and returns where it is.',
        params: { transaction: { type: 'any', doc: 'a transaction in its JSON form' } },
        returns: 'dict',
        raw: true,
        authorize: ({ caller }) => caller.viewerCluster === clusterId,
      },
    },
  ]
}

function blockTexts(chain: Chain, from: number, count: number): string[] {
  const texts: string[] = []
  let characters = 0
  for (const block of chain.blocks(Math.max(0, from))) {
    if (texts.length >= Math.min(count, BLOCKS_MAX)) break
    const text = blockJson(block)
    characters += text.length
    if (texts.length > 0 && characters > CHARACTERS_MAX) break
    texts.push(text)
  }
  return texts
}
