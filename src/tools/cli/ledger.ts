/**
 * `mpreg ledger` reads a chain of records and verifies that it has not been tampered with. The
 * chain comes from a file or from a node that keeps one.
 */
import { type Command, InvalidArgumentError } from 'commander'
import { counted } from '../../core/base/index.ts'
import { FileError, readTextFileSync } from '../../core/files/index.ts'
import { type ChainRows, openChainFile, StorageError } from '../../core/storage/index.ts'
import {
  type Block,
  BlockError,
  ChainError,
  decodeBlock,
  decodeChain,
  memoryRows,
  remoteRows,
  storedBlocks,
  type VerifiedChain,
  verifyChain,
} from '../../extras/ledger/index.ts'
import { type ConnectionFlags, collectPair, connecting, withClient } from './client.ts'
import { positiveInteger } from './options/option-values.ts'
import { type FormatFlags, formatOption, printJson } from './output/body-output.ts'
import { CommandFailure, UsageError } from './output/outcome.ts'
import { notice, printResult, remark } from './output/remark.ts'
import { localTime, printTable } from './output/table.ts'

type ReadableChains = Pick<ChainRows, 'chains' | 'read'>

interface PlaceFlags extends ConnectionFlags {
  readonly chain?: string
}

interface VerifyFlags extends PlaceFlags {
  readonly expect?: string
  readonly key?: readonly string[]
}

const SHOWN = 20
/** The length of a 32-byte hash or key in hex digits. */
const HEX_DIGITS = 64
const KEYS_SHOWN_MAX = 20

export function declareLedgerCommands(ledger: Command): void {
  withLedgerSource(ledger.command('show'))
    .description('Show the latest blocks of a ledger.')
    .option('--last <n>', `how many; default: ${SHOWN}`, positiveInteger, SHOWN)
    .addOption(formatOption('table'))
    .action(
      (
        file: string | undefined,
        { format = 'table', last, ...flags }: PlaceFlags & FormatFlags & { readonly last: number },
      ) =>
        withChains(file, flags, async (rows) => {
          const { chain_id: id, height } = await chainIn(rows, flags.chain)
          const blocks: Block[] = []
          for await (const some of storedBlocks(rows, id, Math.max(0, height + 1 - last))) {
            for (const { block_json: text } of some) blocks.push(decodeBlock(text))
          }
          if (format !== 'table') return printJson({ chain_id: id, height, blocks })
          const shown = blocks.map(
            ({ block_hash, height: at, miner, timestamp, transactions: [first, ...more] }) => [
              ...[`${at}`, localTime(timestamp), miner],
              first === undefined
                ? '-'
                : `${first.operation_type}: ${first.sender} → ${first.receiver}${more.length > 0 ? ` and ${more.length} more` : ''}`,
              block_hash.slice(0, 16),
            ],
          )
          const title = `${id}: ${counted(height + 1, 'block')}`
          printTable({
            title,
            head: ['Block', 'Time', 'Made by', 'Transactions', 'Hash'],
            rows: shown,
          })
        }),
    )

  withLedgerSource(ledger.command('verify'))
    .description('Check every block and signature of a ledger. Exit code 1: something was changed.')
    .option(
      '--expect <hash>',
      'hash (or its first 16 digits) of a block that must be present; this is the only way to detect a truncated ledger',
      (word) => hexDigits(word, 16),
    )
    .option(
      '--key <sender=hex>',
      'expected public key of a sender; repeatable. Other senders may use any key',
      collectKey,
    )
    .action((file: string | undefined, { expect: expected, key = [], ...flags }: VerifyFlags) =>
      withChains(file, flags, async (rows) => {
        const keys = Object.fromEntries(
          key.map((pair) => [
            pair.slice(0, pair.lastIndexOf('=')),
            pair.slice(pair.lastIndexOf('=') + 1),
          ]),
        )
        const onProgress = (blocks: number): void => {
          if (blocks % 10_000 === 0) remark('⏳', `${blocks} blocks are sound`)
        }
        printVerified(
          await verifyChain(rows, {
            chainId: flags.chain,
            now: Date.now() / 1000,
            rules: { keys },
            expected,
            onProgress,
          }),
        )
      }),
    )
}

function printVerified(chain: VerifiedChain): void {
  const size = `${counted(chain.blocks, 'block')} with ${counted(chain.transactions, 'transaction')}`
  printResult('✅', `Chain ${chain.chain_id} is sound: ${size}, ${chain.signed} signed.`)
  printResult(
    '🔗',
    `The latest block is of ${localTime(chain.latest_timestamp)} and has the hash ${chain.latest_block_hash}`,
  )
  const rows = [...chain.keys].slice(0, KEYS_SHOWN_MAX).map(([sender, own]) => [sender, [...own]])
  if (rows.length > 0) printTable({ head: ['Signed by', 'Key'], rows })
  if (!chain.is_sealed)
    notice(
      'This chain is not sealed: its hashes do not cover the miners and difficulties of blocks.',
    )
}

/** Validates a hash or key in hex, and normalizes its case and surrounding whitespace. */
function hexDigits(word: string, least = HEX_DIGITS): string {
  const digits = word.trim().toLowerCase()
  if (/^[0-9a-f]*$/.test(digits) && digits.length >= least && digits.length <= HEX_DIGITS)
    return digits
  throw new InvalidArgumentError(
    `Expected ${least === HEX_DIGITS ? '' : `${least} to `}${HEX_DIGITS} hex digits.`,
  )
}

function collectKey(word: string, before?: readonly string[]): readonly string[] {
  const end = word.lastIndexOf('=') + 1
  return collectPair(`${word.slice(0, end)}${hexDigits(word.slice(end))}`, before)
}

function withLedgerSource(command: Command): Command {
  return connecting(command)
    .argument('[file]', 'SQLite or JSON file with the ledger; default: the ledger of the node')
    .option('--chain <id>', 'which chain, if there are several')
}

/**
 * Opens the ledger in a file or on a node, and passes it to `use`.
 * @throws {CommandFailure} If the ledger is unreadable or invalid.
 */
async function withChains(
  file: string | undefined,
  flags: ConnectionFlags,
  use: (rows: ReadableChains) => Promise<void>,
): Promise<void> {
  try {
    if (file === undefined)
      return await withClient(flags, (client) =>
        use(remoteRows(async (fun, ...args) => (await client.callRaw({}, fun, ...args)).text)),
      )
    if (/\.json$/i.test(file))
      return await use(memoryRows(decodeChain(readTextFileSync(file), Date.now() / 1000)))
    const rows = await openChainFile({ path: file, isReadOnly: true })
    try {
      await use(rows)
    } finally {
      await rows.close()
    }
  } catch (error) {
    const isExpected = [BlockError, ChainError, FileError, StorageError].some(
      (known) => error instanceof known,
    )
    throw isExpected ? new CommandFailure((error as Error).message, { cause: error }) : error
  }
}

async function chainIn(
  rows: ReadableChains,
  id: string | undefined,
): Promise<Awaited<ReturnType<ChainRows['chains']>>[number]> {
  const chains = await rows.chains()
  const found = id === undefined ? chains[0] : chains.find(({ chain_id: known }) => known === id)
  const names = chains.map(({ chain_id: known }) => known).join(', ')
  if (found === undefined)
    throw new UsageError(`There is no such chain${names && `: choose from ${names}`}.`)
  if (id === undefined && chains.length > 1)
    throw new UsageError(`There are several chains; name one with --chain: ${names}.`)
  return found
}
