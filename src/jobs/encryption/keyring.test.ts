import { createDecipheriv, hkdfSync } from 'node:crypto'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { createRealEnv, silentLog } from '../../core/base/index.ts'
import { DataKey } from './data-key.ts'
import { Keyring } from './keyring.ts'
import type { EncryptionOptions } from './options.ts'

const SECRET = Buffer.alloc(32, 7)
const env = createRealEnv({ log: silentLog })
const keyOf = (secret: Buffer) => new DataKey('k', secret, env.random)
const anyText = fc.string({ unit: 'binary' })
const withFault = (fault: string) => expect.objectContaining({ code: 'encryption_failed', fault })

it('another process reads a value for its place, and for no other', async () => {
  const [writer, reader] = [keyOf(SECRET), keyOf(SECRET)]
  await fc.assert(
    fc.property(anyText, anyText, (text, place) => {
      const ciphertext = writer.encrypt(text, place)
      expect(ciphertext).not.toBe(writer.encrypt(text, place))
      expect(reader.decrypt(ciphertext, place)).toBe(text)
      expect(() => reader.decrypt(ciphertext, `${place}x`)).toThrow(withFault('value_changed'))
    }),
  )
})

it('refuses a ciphertext with any changed bit, or cut at any place', () => {
  const key = keyOf(SECRET)
  const fields = key.encrypt('a secret', 'here').split(':')
  const data = Buffer.from(fields.pop() as string, 'base64url')
  expect(data).toHaveLength(12 + 8 + 16)
  for (let bit = 0; bit < 8 * data.length; bit++) {
    const flipped = Buffer.from(
      data.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit % 8)) : byte)),
    )
    for (const changed of [flipped, data.subarray(0, bit >> 3)]) {
      const text = [...fields, changed.toString('base64url')].join(':')
      expect(() => key.decrypt(text, 'here')).toThrow(withFault('value_changed'))
    }
  }
})

it('tells a wrong secret from a changed value', () => {
  const ciphertext = keyOf(SECRET).encrypt('a', 'here')
  const other = keyOf(Buffer.alloc(32, 8))
  expect(() => other.decrypt(ciphertext, 'here')).toThrow(withFault('key_wrong'))
})

it('writes the format that the reference describes', () => {
  const [name, version, id, label = '', text = ''] = keyOf(SECRET).encrypt('é', 'here').split(':')
  expect([name, version, id]).toEqual(['mpreg-encrypted', '1', 'k'])
  const [salt, data] = [Buffer.from(label, 'base64url'), Buffer.from(text, 'base64url')]
  const derived = Buffer.from(
    hkdfSync('sha256', SECRET, salt.subarray(0, 12), 'mpreg-encrypted:1:k:', 35),
  )
  expect(salt.subarray(12)).toEqual(derived.subarray(32))
  const decipher = createDecipheriv('aes-256-gcm', derived.subarray(0, 32), data.subarray(0, 12))
  decipher.setAAD(Buffer.from('here')).setAuthTag(data.subarray(-16))
  expect(`${decipher.update(data.subarray(12, -16))}${decipher.final()}`).toBe('é')
})

it.each([SECRET.toString('hex'), `${SECRET.toString('base64')}\n`, SECRET.toString('base64url')])(
  'takes a key as the text %j',
  (k) =>
    expect(new Keyring(env, { current: 'k', keys: { k } }).get('k').hasSecret(SECRET)).toBe(true),
)

it.each([
  ['hunter2', /must be an object/],
  [{ current: 'k', keys: { k: 'hunter2' } }, /keys.k must be 32 random bytes/],
  [{ current: 'k', keys: { k: undefined } }, /keys.k is empty/],
  [{ current: 'hunter2', keys: { k: SECRET } }, /one of the ids in encryption.keys: k$/],
  [{ keys: { k: SECRET } }, /encryption.current/],
  [{ current: 'k', key: 'hunter2' }, /no option 'key'/],
  [{ current: 'k', keys: ['hunter2'] }, /encryption.keys must be/],
])('refuses wrong options without showing a secret (%#)', (options, wanted) => {
  const create = () => new Keyring(env, options as unknown as EncryptionOptions)
  expect(create).toThrow(wanted)
  expect(create).not.toThrow('hunter2')
})

it('asks once for a key, and notices within a minute that it was destroyed', async () => {
  let [now, asked] = [1, 0]
  const clock = { ...env.clock, wall: () => now }
  const keys = async () => (++asked === 1 ? SECRET : undefined)
  const keyring = new Keyring({ ...env, clock }, { current: 'k', keys })
  await Promise.all([keyring.load('k'), keyring.load('k')])
  now += 59
  expect([keyring.load('k'), keyring.get('k').id, asked]).toEqual([undefined, 'k', 1])
  now += 1
  await keyring.load('k')
  expect(() => keyring.get('k')).toThrow(withFault('key_missing'))
})
