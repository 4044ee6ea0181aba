/**
 * Reads another node's chain through remote calls. The data is not trusted, so the reader must
 * verify it.
 */
import type { BlockRow, ChainRows, StoredChain } from '../../../core/storage/index.ts'
import { scanArray } from '../../../core/wire/index.ts'
import { decodeBlockAt } from '../chain/chain.ts'
import { blockRow } from '../chain/chain-store.ts'

/**
 * Creates a read-only view of a remote chain.
 * @param call Calls a function on the remote node, and returns its result as JSON text.
 */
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
