import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { createCipher, isEncryptionError } from '../../../src/index.ts'
import { secretOf, withKeys } from './keys.ts'

const acme = { context: 'billing-key/acme' }
const cipher = createCipher(withKeys('k1'))

it('decrypts any text after a rotation, and only in its own context', async () => {
  const rotated = createCipher(withKeys('k2', 'k1'))
  const texts = fc.string({ unit: 'binary' })
  await fc.assert(
    fc.property(texts, fc.string({ minLength: 1 }), async (text, context) => {
      const stored = await cipher.encrypt(text, { context })
      expect(await cipher.encrypt(text, { context })).not.toBe(stored)
      expect(await rotated.decrypt(stored, { context })).toBe(text)
      await expect(rotated.decrypt(stored, { context: `${context} ` })).rejects.toSatisfy(
        isEncryptionError,
      )
    }),
  )
})

it('keeps reading the stored format', async () => {
  const stored =
    'mpreg-encrypted:1:k1:qF5KL4pLCykxcrcRrqRQ:AfrH37wRUAjg7EBtuxI2Nyw5dqFxjtC4TyGI5z83F4QBye4'
  expect(await cipher.decrypt(stored, acme)).toBe('hunter2')
})

it("looks up a tenant's key, and names it when it is missing", async () => {
  const tenants = createCipher({ current: null, keys: async (id) => secretOf(id) })
  const stored = await tenants.encrypt('hunter2', { ...acme, keyId: 'acme' })
  expect(await tenants.decrypt(stored, acme)).toBe('hunter2')
  await expect(cipher.decrypt(stored, acme)).rejects.toThrow(
    "this process lacks the encryption key 'acme'",
  )
})

it.each<[string, () => Promise<string>]>([
  ['no current key', () => createCipher({ current: null, keys: {} }).encrypt('hunter2', acme)],
  ['no context', () => cipher.encrypt('hunter2', undefined as never)],
  ['an object', () => cipher.encrypt({ key: 'hunter2' } as never, acme)],
  ['a lone surrogate', () => cipher.encrypt('hunter2\ud800', acme)],
  ['an unencrypted text', () => cipher.decrypt('hunter2', acme)],
  ['an empty column', () => cipher.decrypt(null as never, acme)],
])('refuses a call with %s, and does not quote the secret', async (_, call) => {
  await expect(call()).rejects.toMatchObject({
    name: 'InvalidOptionError',
    message: expect.not.stringContaining('hunter2'),
  })
})
