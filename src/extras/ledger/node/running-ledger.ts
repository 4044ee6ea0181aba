/**
 * The ledger of a running node. If the node's storage is a file, the ledger gets its own file next
 * to it, which Python applications can also open.
 */
import { dirname, join } from 'node:path'
import type { System, SystemHost, SystemTableRow } from '../../../cluster/contract/index.ts'
import { type Env, type LogScope, printable } from '../../../core/base/index.ts'
import { type ChainRows, type NodeStorage, openChainFile } from '../../../core/storage/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import { type Block, createGenesis } from '../chain/block.ts'
import { createChain } from '../chain/chain.ts'
import { chainLogs } from '../chain/chain-store.ts'
import { BlockError, ChainError, TransactionError } from '../chain/errors.ts'
import { createSigner, generateKeyPair, type Signer } from '../chain/keys.ts'
import { createLedger, type Ledger, openLedger } from '../chain/ledger.ts'
import {
  createTransaction,
  decodeTransaction,
  signTransaction,
  type Transaction,
} from '../chain/transaction.ts'
import { createGovernance, type Governance } from '../dao/governance.ts'
import { replayDao } from '../dao/replay.ts'
import { explainBlock } from './explain.ts'
import { ledgerFunctions } from './functions.ts'
import type { LedgerSnapshot } from './metrics.ts'
import type { NodeLedger } from './node-ledger.ts'
import { ledgerRow, organisationRows, voteRows } from './rows.ts'

const FILE = 'ledger.sqlite'
const NAMESPACE = 'mpreg:ledger'
const KEY = 'private_key'
/**
 * Records are limited in size, because the chain is held in memory and clients read whole blocks.
 */
const RECORD_BYTES_MAX = 2 ** 20
const NAME_CHARACTERS_MAX = 1_000
const REASON_SHOWN_MAX = 200

/** The node's open ledger and the resources that go with it. */
interface Opened {
  readonly ledger: Ledger
  readonly signer: Signer
  readonly rows: ChainRows | undefined
  readonly place: string
  /** When the ledger was opened and all its existing blocks were verified, in Unix seconds. */
  readonly openedAt: number
}

/** Manages a node's ledger, which is opened before the node starts and closed when it stops. */
class LedgerBook {
  /** The number of transactions from applications that were refused. */
  refused = 0
  /** The reason why the latest record could not be stored. */
  problem: string | undefined
  readonly organisations = new Map<string, Governance>()
  readonly #host: SystemHost
  readonly #log: LogScope
  #opened: Opened | undefined

  constructor(host: SystemHost) {
    this.#host = host
    this.#log = host.env.log.scope('fabric.blockchain')
  }

  get opened(): Opened | undefined {
    return this.#opened
  }

  /**
   * The open ledger.
   * @throws {ChainError} If the node has not started yet.
   */
  get running(): Opened {
    if (this.#opened === undefined)
      throw new ChainError('the ledger of this node is not open yet: start the node first')
    return this.#opened
  }

  async open(): Promise<void> {
    const { env, settings } = this.#host
    const storage = this.#host.storage()
    const usualId = `${settings.clusterId}/${settings.name}`
    const { place, rows: stored } = await rowsIn(storage, usualId)
    if (stored?.remark !== undefined) this.#log.warn(stored.remark)
    const rows = stored && this.#watched(stored)
    const signer = await signerIn(env, storage)
    // Use the stored chain's id if there is one, so that the chain continues after the node is
    // renamed.
    const id = (await rows?.chains())?.[0]?.chain_id ?? usualId
    const begun = createChain(env, {
      id,
      genesis: createGenesis(env, { miner: settings.name, isSealed: true }),
      crypto: { require_signatures: true },
    })
    try {
      const ledger =
        rows === undefined
          ? createLedger({ env }, begun)
          : await openLedger({ env, rows }, begun, { isOwn: true })
      this.#log.info(`ledger ${id} opened height=${ledger.chain.height} place=${place}`)
      this.#opened = { ledger, signer, rows, place, openedAt: env.clock.wall() }
    } catch (error) {
      await rows?.close()
      if (!(error instanceof BlockError || error instanceof ChainError)) throw error
      throw new ChainError(
        `the ledger in ${place} was changed: ${error.message}. Restore it from a copy, or move it away to start a new one`,
        { cause: error },
      )
    }
  }

  async append(transaction: Transaction): Promise<Block> {
    const bytes = transaction.payload.length / 2
    if (bytes > RECORD_BYTES_MAX)
      throw new TransactionError(
        `a record may have up to ${RECORD_BYTES_MAX} bytes, not ${bytes}: store the data elsewhere, and record its hash`,
      )
    const { receiver, sender, transaction_id: id } = transaction
    const longest = Math.max(id.length, sender.length, receiver.length)
    if (longest > NAME_CHARACTERS_MAX)
      throw new TransactionError(
        `a name in a record may have up to ${NAME_CHARACTERS_MAX} characters, not ${longest}: move the details into the payload`,
      )
    const block = await this.running.ledger.append(this.#host.nodeId(), [transaction])
    if (this.#log.debugOn)
      this.#log.debug(
        `block stored height=${block.height} type=${transaction.operation_type} sender=${sender}`,
      )
    return block
  }

  /** Records a transaction that an application has signed. */
  async submit(given: unknown): Promise<Block> {
    try {
      const transaction = decodeTransaction(given)
      const { public_key: key, sender } = transaction
      if (sender === this.#host.nodeId() && key !== this.running.signer.publicKey)
        throw new TransactionError(
          `${sender} is the name of this node, which signs its own records: use the name of your application as the sender`,
        )
      return await this.append(transaction)
    } catch (error) {
      this.refused++
      if (this.#log.debugOn)
        this.#log.debug(
          `transaction refused: ${printable((error as Error).message, REASON_SHOWN_MAX)}`,
        )
      throw error
    }
  }

  /** Wraps the store so that each write sets or clears `problem`. */
  #watched(rows: ChainRows): ChainRows {
    const noting = async (stored: Promise<void>): Promise<void> => {
      try {
        await stored
        this.problem = undefined
      } catch (error) {
        this.problem = errorLine(error)
        throw error
      }
    }
    return {
      ...rows,
      append: (...given) => noting(rows.append(...given)),
      save: (...given) => noting(rows.save(...given)),
    }
  }
}

export function createRunningLedger(
  host: SystemHost,
): System<NodeLedger, LedgerSnapshot | undefined> {
  const book = new LedgerBook(host)
  const api = nodeLedger(host, book)

  function rows(type: string): readonly SystemTableRow[] {
    const { opened, problem, refused } = book
    if (opened === undefined) return []
    if (type === 'ledgers') {
      const isKept = host.storage()?.isDurable === true
      return [
        ledgerRow({
          chain: opened.ledger.chain,
          problem,
          isKept,
          bytes: opened.rows?.bytes?.(),
          checkedAt: isKept ? opened.openedAt : undefined,
          refused,
        }),
      ]
    }
    const governed = [...book.organisations.values()].map(({ dao }) => dao)
    return type === 'organisations'
      ? organisationRows(governed)
      : voteRows(governed, host.env.clock.wall())
  }

  return {
    api,
    functions: ledgerFunctions({
      clusterId: host.settings.clusterId,
      chain: () => api.chain,
      publicKey: () => book.running.signer.publicKey,
      submit: (given) => book.submit(given),
    }),
    restore: () => book.open(),
    join: () => ({ explanations: { block: (asked) => explainBlock(api.chain, asked) } }),
    async stop() {
      await book.opened?.rows?.close()
    },
    rows,
    facts: () =>
      book.opened === undefined
        ? {}
        : { ledger: { place: book.opened.place, error: book.problem } },
    snapshot() {
      if (book.opened === undefined) return undefined
      const { ledger, signer } = book.opened
      const { chain_id, height, latest_block_hash, total_transactions } = ledger.chain.summary()
      return {
        chain_id,
        height,
        transactions: total_transactions,
        latest_block_hash,
        public_key: signer.publicKey,
        refused: book.refused,
      }
    },
  }
}

/** Creates the API that applications use as `node.ledger`. */
function nodeLedger({ env, nodeId, settings }: SystemHost, book: LedgerBook): NodeLedger {
  return {
    get chain() {
      return book.running.ledger.chain
    },
    get head() {
      return book.running.ledger.head
    },
    get signer() {
      return book.running.signer
    },
    add: (block) => book.running.ledger.add(block),
    append: (miner, transactions) => book.running.ledger.append(miner, transactions),
    replace: (chain) => book.running.ledger.replace(chain),
    record: async (data, { receiver = settings.clusterId, type = 'message' } = {}) => {
      const { signer } = book.running
      const record = { sender: nodeId(), receiver, operation_type: type, fee: 0, data }
      return book.append(signTransaction(createTransaction(env, record), signer))
    },
    govern(organisation) {
      const { ledger, signer } = book.running
      const dao = replayDao(env, ledger.chain, { ...organisation, signer })
      const governance = createGovernance({ env, ledger }, dao)
      book.organisations.set(organisation.id, governance)
      return governance
    },
  }
}

/**
 * Loads or creates the node's signing key. The key is kept in the node's storage and lasts as long
 * as that does.
 */
async function signerIn(env: Env, storage: NodeStorage | undefined): Promise<Signer> {
  const kept = await storage?.keys.get(NAMESPACE, KEY, 0)
  const key = kept ?? generateKeyPair(env).private_key
  if (kept === undefined) await storage?.keys.put(NAMESPACE, KEY, key, null)
  return createSigner(key)
}

async function rowsIn(
  storage: NodeStorage | undefined,
  id: string,
): Promise<{ readonly rows: ChainRows | undefined; readonly place: string }> {
  if (storage === undefined) return { rows: undefined, place: 'memory' }
  await storage.opened
  const path = 'path' in storage ? storage.path : undefined
  if (path === undefined) return { rows: chainLogs(storage, id), place: 'the storage of the node' }
  const place = join(dirname(path), FILE)
  return { rows: await openChainFile({ path: place }), place }
}
