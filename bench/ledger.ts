/**
 * Benchmarks the ledger. Appending to a long chain is compared with appending to a short one, and
 * verifying signed blocks is compared with verifying only their signatures.
 */
import { WITHOUT_NODE } from './node.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { Report } from './report.ts'
import { startRole } from './role.ts'
import type { LedgerRole } from './roles/ledger.ts'

const LONG = 100_000
const ADDED = 1_000
const SIGNED = 5_000

export async function benchLedger({ runs }: BenchOptions): Promise<void> {
  const report = new Report('ledger')
  report.note(WITHOUT_NODE)
  const role = await startRole<LedgerRole>(new URL('./roles/ledger.ts', import.meta.url))
  await role.ask('prepareLong', { blocks: LONG })
  const added = { blocks: ADDED }
  const appended = await measurePairs(
    runs,
    () => role.ask('appendToLong', added),
    () => role.ask('appendToShort', added),
  )
  report.pair(
    'append_100000_vs_100',
    'blocks/s',
    ['append_to_100000', 'append_to_100'],
    appended,
    '>= 0.67',
  )

  await role.ask('prepareSigned', { blocks: SIGNED })
  await role.ask('verifyBlocks', undefined)
  const verified = await measurePairs(
    runs,
    async () => (await role.ask('verifyBlocks', undefined)).rate,
    () => role.ask('verifySignatures', undefined),
  )
  report.pair(
    'verify_vs_signatures',
    'blocks/s',
    ['verify_blocks', 'verify_signatures'],
    verified,
    '>= 0.7',
  )
  report.note(
    'appending: per second of processor time; verifying: one signed transaction a block, on all cores',
  )
  await role.stop()
  report.print()
}
