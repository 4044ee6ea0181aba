import { expect, it } from 'vitest'
import type { Query } from './query.ts'
import { statement } from './statement.ts'

const echo: Query = async <Row>(sql: string, values?: readonly unknown[]) => [sql, values] as Row[]

it('numbers each parameter once, and sends undefined as NULL', async () => {
  const run = statement<{ a: number; ab?: string; b: boolean }>('SELECT @b, @a::int, @ab, @b')
  expect(await run(echo, { a: 0, b: false })).toEqual([
    'SELECT $1, $2::int, $3, $1',
    [false, 0, null],
  ])
})

it('leaves comments, quoted text and operators alone', async () => {
  const run = statement<{ a: number }>(`SELECT '@x' AS "@y" -- it's @z\nWHERE tags @> @a`)
  expect(await run(echo, { a: 1 })).toEqual([
    `SELECT '@x' AS "@y" -- it's @z\nWHERE tags @> $1`,
    [1],
  ])
})
