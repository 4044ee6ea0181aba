import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { createLedgerWorld } from '../../../../test/support/ledger-world.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { createSigner } from './keys.ts'
import { spacedJson } from './text.ts'
import {
  createTransaction,
  decodeTransaction,
  OPERATION_TYPES,
  signingText,
  signTransaction,
  type Transaction,
  transactionJson,
  transactionProblem,
} from './transaction.ts'
import { TransactionPool } from './transaction-pool.ts'

const KEY = Array.from({ length: 32 }, (_, i) => i.toString(16).padStart(2, '0')).join('')
const world = createLedgerWorld()
const parts = {
  transaction_id: 'tx-1',
  sender: 'node-a',
  receiver: 'node-b',
  payload: '0102',
  timestamp: 1700000000.25,
  fee: 3,
  nonce: 7,
}
const signed = signTransaction(createTransaction(world, parts), createSigner(KEY))
const anybody = { require_signatures: false }

describe('a transaction', () => {
  it('is hashed and signed in the same way as in every other implementation', () => {
    expect(signingText(signed)).toBe(
      'fee=3:nonce=7:operation_type=transfer:payload=0102:receiver=node-b:sender=node-a:timestamp=1700000000.25:transaction_id=tx-1',
    )
    expect(signed).toMatchObject({
      hash: '73c6710031970905f8a00dd4c5946e7d8f16c088619126dcab887563d0929c5f',
      public_key: '03a107bff3ce10be1d70dd18e74bc09967e4d6309ba50d5f1ddc8664125531b8',
      signature:
        'cb474ce6c3efcd27ea59a395fc8ca144a279466a77664aea4eaee23a9f6b37690e9d1d5822e0c8516aa969f981ec9e09e389c248db5488d41de16dfd11728b0c',
    })
  })

  it('encodes its timestamp as a float, unless it was written as an integer', () => {
    const whole = createTransaction(world, { ...parts, timestamp: 1700000000 })
    expect(signingText(whole)).toContain(':timestamp=1700000000.0:')
    expect(transactionJson(whole)).toContain('"timestamp": 1700000000.0,')
    const integer = decodeTransaction(
      '{"transaction_id":"a","sender":"b","receiver":"c","operation_type":"transfer","payload":"","timestamp":1700000000,"fee":1,"nonce":0}',
    )
    expect(signingText(integer)).toContain(':timestamp=1700000000:')
    expect(transactionJson(integer)).toContain('"timestamp": 1700000000,')
    // An application that has parsed the JSON no longer has the original text. The hash shows which
    // form it had.
    for (const one of [whole, integer])
      expect(decodeTransaction(JSON.parse(transactionJson(one)))).toEqual(one)
  })

  it('may have a timestamp slightly ahead of the clock', () => {
    const at = (ahead: number) =>
      createTransaction(world, { ...parts, timestamp: world.now + ahead })
    expect(transactionProblem(at(299), world.now, anybody)).toBeUndefined()
    expect(transactionProblem(at(301), world.now, anybody)).toBe(
      'it is dated 301 s ahead, and at most 300 s are allowed',
    )
  })

  it("is accepted only with its sender's key", () => {
    const { public_key: key } = signed
    expect(
      transactionProblem(signed, world.now, { require_signatures: true, keys: { 'node-a': key } }),
    ).toBeUndefined()
    const other = createSigner('11'.repeat(32)).publicKey
    expect(
      transactionProblem(signed, world.now, {
        require_signatures: false,
        keys: { 'node-a': other },
      }),
    ).toBe(`it is signed with the key ${key}, but node-a has the key ${other}`)
  })

  it.each<[object, string]>([
    [{ transaction_id: '' }, 'Transaction ID cannot be empty'],
    [{ sender: '' }, 'Sender cannot be empty'],
    [{ receiver: '' }, 'Receiver cannot be empty'],
    [{ receiver: 'half a \ud83d character' }, 'Receiver cannot be empty'],
    [{ receiver: 'b:sender=c' }, "'b:sender=c' cannot be a name"],
    [{ timestamp: -1 }, 'Timestamp cannot be negative'],
    [{ fee: -1 }, 'Fee cannot be negative'],
    [{ fee: 1.5 }, 'Fee must be an integer'],
    [{ nonce: -1 }, 'Nonce cannot be negative'],
    [{ signature: '00' }, 'Public key required when signature is present'],
    [{ signature_algorithm: 'rsa' }, 'Unsupported signature algorithm: rsa'],
    [{ operation_type: 'gift' }, "'gift' is not a type of operation"],
  ])('with %j is refused', (wrong, message) => {
    expect(() => createTransaction(world, { ...parts, ...wrong })).toThrow(message)
  })

  const name = fc.string({ minLength: 1, unit: 'grapheme' })
  const time = fc.oneof(
    fc.nat(),
    fc.double({ min: 0, max: 1e18, noNaN: true }),
    fc.constantFrom(0, 1e-5, 1e-7, 1e16, 1.5e-7, 1700000000),
  )
  const transaction = fc
    .record({
      transaction_id: name,
      sender: name,
      receiver: name,
      operation_type: fc.constantFrom(...OPERATION_TYPES),
      payload: fc.uint8Array({ maxLength: 20 }).map((bytes) => Buffer.from(bytes).toString('hex')),
      timestamp: time,
      fee: fc.nat(),
      nonce: fc.nat(),
    })
    .map((given) => createTransaction(world, given))

  it('survives a round trip as text and as a value, and so does its hash', async () => {
    await fc.assert(
      fc.property(transaction, (one) => {
        const text = transactionJson(one)
        expect(decodeTransaction(text)).toEqual(one)
        expect(decodeTransaction(new RawJson(text))).toEqual(one)
        expect(transactionJson(decodeTransaction(JSON.parse(text)))).toBe(text)
        expect(spacedJson(new RawJson(text))).toBe(text)
      }),
    )
  })

  it('fails verification if any part of it is modified', async () => {
    const changes = fc.constantFrom<(one: Transaction) => object>(
      () => ({ fee: 4 }),
      () => ({ transaction_id: 'tx-2' }),
      () => ({ payload: '0103' }),
      () => ({ timestamp: 1700000000.5 }),
      ({ signature }) => ({
        signature: `${signature.slice(0, -1)}${signature.endsWith('0') ? '1' : '0'}`,
      }),
      () => ({ public_key: createSigner('11'.repeat(32)).publicKey }),
    )
    await fc.assert(
      fc.property(changes, (change) => {
        const changed = createTransaction(world, { ...signed, ...change(signed) })
        expect(transactionProblem(changed, world.now, anybody)).toContain(
          'its signature does not match',
        )
      }),
    )
  })
})

describe('a pool of transactions', () => {
  const of = (id: string, fee = 1) =>
    createTransaction(world, { transaction_id: id, sender: 'a', receiver: 'b', fee })

  it('evicts the oldest transaction when it is full, and holds each only once', () => {
    const pool = ['1', '2', '2', '3'].reduce(
      (held, id) => held.add(of(id)),
      new TransactionPool([], 2),
    )
    expect(pool.transactions.map(({ transaction_id: id }) => id)).toEqual(['2', '3'])
    expect(pool.remove('2').find('2')).toBeUndefined()
    expect(() => new TransactionPool([], 0)).toThrow('Max size must be positive')
  })

  it('offers the highest fees first, and equal fees in insertion order', () => {
    const pool = new TransactionPool([of('a'), of('b', 5), of('c', 5)])
    expect(pool.byFee(2).map(({ transaction_id: id }) => id)).toEqual(['b', 'c'])
    expect(pool.valid(world.now, { require_signatures: true })).toEqual([])
  })
})
