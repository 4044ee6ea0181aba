import { expect, it } from 'vitest'
import { MIGRATIONS } from './all.ts'

it('lists the migrations in order, and uses no number twice', () => {
  const numbers = MIGRATIONS.map(({ number }) => number)
  expect(numbers).toEqual([...new Set(numbers)].sort((a, b) => a - b))
})
