import { expect, it } from 'vitest'
import { heldBytes } from './held-bytes.ts'

const LONG = 'x'.repeat(10_000)

it.each([
  ['a text', LONG, 10_000],
  ['a text beyond Latin-1', `${LONG}€`, 20_000],
  ['nested texts', { list: [{ text: LONG }, LONG], empty: null }, 20_000],
  ['the name of a member', { [LONG]: true }, 10_000],
  ['small integers', Array.from({ length: 1_000 }, () => 1), 8_000],
  ['other numbers', Array.from({ length: 1_000 }, () => 0.5), 24_000],
])('counts the bytes of %s', (_, value, bytes) => {
  expect(heldBytes(value)).toBeGreaterThan(bytes)
  expect(heldBytes(value)).toBeLessThan(bytes + 500)
})
