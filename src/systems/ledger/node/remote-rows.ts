/**
 * The chain that another node keeps, read by calls to it. Nothing of it is believed: whoever reads
 * it checks it.
 */
import type { BlockRow, ChainRows, StoredChain } from '../../../storage/index.ts'
import { scanArray } from '../../../wire/index.ts'
import { decodeBlockAt } from '../chain/chain.ts'
import { blockRow } from '../chain/chain-store.ts'

/** @param call returns the answer of a function as JSON text */
export function remoteRows(
  call: (fun: string, ...args: readonly unknown[]) => Promise<string>,
): Pick<ChainRows, 'chains' | 'read'> {
  return {
    async chains() {
      const { chain_id, consensus_config, created_at, crypto_config, height } = JSON.parse(
        await call('ledger_status'),
      ) as StoredChain
      return [{ chain_id, consensus_config, crypto_config, created_at, height }]
    },
    async read(_chainId, height, max) {
      const text = await call('ledger_blocks', height, max)
      const blocks: BlockRow[] = []
      scanArray(text, 0, (start, end) =>
        blocks.push(blockRow(decodeBlockAt(height + blocks.length, text.slice(start, end)))),
      )
      return blocks
    },
  }
}
