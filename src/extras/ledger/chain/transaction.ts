/**
 * A transaction records who did what and when, and is signed with the responsible party's key.
 *
 * It is a plain object with the same fields as its JSON form, with bytes in hex. The signature
 * covers all of its content, while the hash covers only some of the fields.
 */
import type { Env } from '../../../core/base/index.ts'
import { TransactionError } from './errors.ts'
import { isSignedBy, type Signer } from './keys.ts'
import { fieldsOf, isCount, isName, mayBeInteger, timeOf } from './record-text.ts'
import { hashOf, quotedText, spacedJson, type Timed, timeText, uuid } from './text.ts'

export const OPERATION_TYPES = [
  'transfer',
  'message',
  'federation_join',
  'federation_leave',
  'node_register',
  'node_update',
  'consensus_vote',
  'smart_contract',
] as const

export type OperationType = (typeof OPERATION_TYPES)[number]

export interface Transaction extends Timed {
  readonly transaction_id: string
  readonly sender: string
  readonly receiver: string
  readonly operation_type: OperationType
  readonly payload: string
  readonly fee: number
  readonly nonce: number
  /** The signature in hex, or an empty string if the transaction is unsigned. */
  readonly signature: string
  readonly public_key: string
  readonly signature_algorithm: string
  readonly hash: string
}

export interface TransactionInit extends Partial<Omit<Transaction, 'hash'>> {
  readonly sender: string
  readonly receiver: string
  /** A JSON value to use instead of `payload`. Write a float that has no fraction as `float(1)`. */
  readonly data?: unknown
}

/** The rules that decide which transactions a chain accepts. */
export interface TransactionRules {
  readonly require_signatures: boolean
  /** The public key of each known sender. Other senders may use any key. */
  readonly keys?: Readonly<Record<string, string>> | undefined
}

/**
 * Matches a field name with its separators, as it appears in the signed text. An id or name that
 * contained one could give two different transactions the same signed text. Plain colons are
 * allowed, because URLs contain them.
 */
const AMBIGUOUS = /:(?:fee|nonce|operation_type|payload|receiver|sender|timestamp|transaction_id)=/

/**
 * How far in the future a transaction may be dated, to allow for clock skew between honest nodes.
 */
const AHEAD_SECONDS_MAX = 300
const HEX = /^[0-9a-f]*$/

/**
 * Creates an unsigned transaction.
 * @throws {TransactionError} If a field is invalid.
 */
export function createTransaction(
  { clock, random }: Pick<Env, 'clock' | 'random'>,
  { data, ...given }: TransactionInit,
): Transaction {
  const made = {
    transaction_id: uuid(random),
    operation_type: 'transfer' as const,
    payload: data === undefined ? '' : Buffer.from(spacedJson(data)).toString('hex'),
    timestamp: clock.wall(),
    fee: 1,
    nonce: 0,
    signature: '',
    public_key: '',
    signature_algorithm: 'ed25519',
    ...given,
  }
  const ambiguous = [made.transaction_id, made.sender, made.receiver].find((name) =>
    AMBIGUOUS.test(name),
  )
  if (ambiguous !== undefined)
    throw new TransactionError(
      `'${ambiguous}' cannot be a name: the signed text would be ambiguous`,
    )
  return transactionOf(made, made)
}

export function signTransaction(
  transaction: Transaction,
  { publicKey, sign }: Signer,
): Transaction {
  return {
    ...transaction,
    signature: sign(signingText(transaction)),
    public_key: publicKey,
    signature_algorithm: 'ed25519',
  }
}

/** Returns a transaction's payload as bytes. */
export function payloadOf({ payload }: Pick<Transaction, 'payload'>): Uint8Array {
  return Buffer.from(payload, 'hex')
}

/**
 * Parses a transaction's payload as JSON.
 * @throws {SyntaxError} If the payload is not JSON.
 */
export function dataOf({ payload }: Pick<Transaction, 'payload'>): unknown {
  return JSON.parse(Buffer.from(payload, 'hex').toString())
}

/**
 * Returns the text that is signed. The same text is the transaction's leaf in the block's Merkle
 * tree.
 */
export function signingText(transaction: Omit<Transaction, 'hash'>): string {
  const { fee, nonce, operation_type, payload, receiver, sender, transaction_id: id } = transaction
  return `fee=${fee}:nonce=${nonce}:operation_type=${operation_type}:payload=${payload}:receiver=${receiver}:sender=${sender}:timestamp=${timeText(transaction)}:transaction_id=${id}`
}

/**
 * Returns the reason why a chain would reject a transaction at the time `now`, or undefined if it
 * would accept it.
 */
export function transactionProblem(
  transaction: Transaction,
  now: number,
  rules: TransactionRules,
): string | undefined {
  return inconsistency(transaction) ?? trustProblem(transaction, now, rules)
}

/**
 * Checks the fields and hash of a transaction that an application may have assembled itself.
 * Returns the problem, or undefined if it is consistent.
 */
export function inconsistency(transaction: Transaction): string | undefined {
  const wrong = fieldProblem(transaction)
  if (wrong !== undefined) return wrong
  const hash = hashOf(hashText(transaction))
  return hash === transaction.hash ? undefined : `it has the hash ${hash}, not ${transaction.hash}`
}

/**
 * Checks the signature of a signed transaction. Returns the problem, or undefined if the signature
 * is valid or is verified elsewhere.
 */
export type CheckSignature = (transaction: Transaction) => string | undefined

const signatureProblem: CheckSignature = (transaction) =>
  isSignedBy(transaction.public_key, transaction.signature, signingText(transaction))
    ? undefined
    : wrongSignature(transaction)

export function wrongSignature({ public_key: key }: Transaction): string {
  return `its signature does not match its content and the key ${key}`
}

/**
 * Checks the timestamp and signature of a transaction that this module created or decoded, so its
 * fields and hash are known to be valid. Returns the problem, if there is one.
 */
export function trustProblem(
  transaction: Transaction,
  now: number,
  { keys, require_signatures }: TransactionRules,
  checkSignature = signatureProblem,
): string | undefined {
  const { public_key: key, sender, signature, timestamp } = transaction
  if (timestamp > now + AHEAD_SECONDS_MAX)
    return `it is dated ${Math.ceil(timestamp - now)} s ahead, and at most ${AHEAD_SECONDS_MAX} s are allowed`
  const known = keys !== undefined && Object.hasOwn(keys, sender) ? keys[sender] : undefined
  if (signature === '')
    return require_signatures || known !== undefined
      ? 'it is not signed, but a signature is required'
      : undefined
  if (known !== undefined && known !== key)
    return `it is signed with the key ${key}, but ${sender} has the key ${known}`
  return checkSignature(transaction)
}

/** Serializes a transaction exactly as the Python implementation does. */
export function transactionJson(transaction: Transaction): string {
  return `{"transaction_id": ${quotedText(transaction.transaction_id)}, "sender": ${quotedText(transaction.sender)}, "receiver": ${quotedText(transaction.receiver)}, "operation_type": "${transaction.operation_type}", "payload": "${transaction.payload}", "timestamp": ${timeText(transaction)}, "fee": ${transaction.fee}, "nonce": ${transaction.nonce}, "signature": "${transaction.signature}", "public_key": "${transaction.public_key}", "signature_algorithm": ${quotedText(transaction.signature_algorithm)}, "hash": "${transaction.hash}"}`
}

/**
 * Decodes a transaction written by any implementation.
 * @param given JSON text, or the value parsed from it.
 * @throws {TransactionError} If it is not a valid transaction, or its hash does not match its
 *   contents.
 */
export function decodeTransaction(given: unknown): Transaction {
  const fields = fieldsOf(given, 'a transaction', TransactionError)
  const { hash } = fields
  const transaction = transactionOf(fields as unknown as Transaction, timeOf(fields.timestamp))
  if (hash === undefined || hash === transaction.hash) return transaction
  if (mayBeInteger(transaction)) {
    const other = transactionOf(transaction, {
      timestamp: transaction.timestamp,
      is_integer_time: true,
    })
    if (hash === other.hash) return other
  }
  const { transaction_id: id } = transaction
  throw new TransactionError(
    `transaction ${id} has the hash ${transaction.hash}, not ${String(hash)}: it was changed`,
  )
}

/**
 * Builds a transaction and computes its hash. The properties are in the same order as in the JSON
 * form.
 * @throws {TransactionError} If a field is invalid.
 */
function transactionOf(given: Omit<Transaction, 'hash'>, time: Timed): Transaction {
  const { public_key = '', signature = '', signature_algorithm = 'ed25519' } = given
  const transaction = {
    transaction_id: given.transaction_id,
    sender: given.sender,
    receiver: given.receiver,
    operation_type: given.operation_type,
    payload: given.payload,
    timestamp: time.timestamp,
    fee: given.fee,
    nonce: given.nonce,
    signature,
    public_key,
    signature_algorithm,
    hash: '',
    ...(time.is_integer_time && { is_integer_time: true as const }),
  }
  const wrong = fieldProblem(transaction)
  if (wrong !== undefined) throw new TransactionError(wrong)
  transaction.hash = hashOf(hashText(transaction))
  return transaction
}

function hashText(transaction: Omit<Transaction, 'hash'>): string {
  const { nonce, operation_type, payload, receiver, sender } = transaction
  return `${sender}:${receiver}:${operation_type}:${payload}:${timeText(transaction)}:${nonce}`
}

const operationTypes: ReadonlySet<unknown> = new Set(OPERATION_TYPES)

function fieldProblem(given: Omit<Transaction, 'hash'>): string | undefined {
  const { fee, nonce, payload, public_key: key, signature, timestamp } = given
  if (!isName(given.transaction_id)) return 'Transaction ID cannot be empty'
  if (!isName(given.sender)) return 'Sender cannot be empty'
  if (!isName(given.receiver)) return 'Receiver cannot be empty'
  if (!operationTypes.has(given.operation_type))
    return `'${String(given.operation_type)}' is not a type of operation: use one of ${OPERATION_TYPES.join(', ')}`
  if (typeof payload !== 'string' || payload.length % 2 === 1 || !HEX.test(payload))
    return 'Payload must be hex in lower case'
  if (!(timestamp >= 0 && timestamp < Number.POSITIVE_INFINITY))
    return 'Timestamp cannot be negative'
  if (!isCount(fee)) return 'Fee must be an integer'
  if (fee < 0) return 'Fee cannot be negative'
  if (!isCount(nonce)) return 'Nonce must be an integer'
  if (nonce < 0) return 'Nonce cannot be negative'
  if (given.signature_algorithm !== 'ed25519')
    return `Unsupported signature algorithm: ${String(given.signature_algorithm)}`
  if (signature !== '') {
    if (key === '') return 'Public key required when signature is present'
    if (!isHexOf(signature, 64)) return 'Signature must be 64 bytes in hex'
  }
  return key === '' || isHexOf(key, 32) ? undefined : 'Public key must be 32 bytes in hex'
}

function isHexOf(given: unknown, bytes: number): boolean {
  return typeof given === 'string' && given.length === 2 * bytes && HEX.test(given)
}
