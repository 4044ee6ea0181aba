/** A worker in another language may pass arguments in the order that the reference gives. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { QUEUE_OPERATIONS } from '../../src/wire/index.ts'

it('lists the leading parameters of each job function in their order', () => {
  const page = readFileSync(new URL('../../docs/reference/queues.md', import.meta.url), 'utf8')
  const rows = [...page.matchAll(/^\| `(queue_job_\w+)` \| (`queue_name`[^|;:]*)/gm)]
  expect(rows.length).toBeGreaterThan(25)
  const operations: Record<string, { readonly input: object }> = QUEUE_OPERATIONS
  for (const [, name = '', cell = ''] of rows) {
    const listed = [...cell.matchAll(/`(\w+)`/g)].map(([, parameter]) => parameter)
    const declared = Object.keys(operations[name]?.input ?? {}).slice(0, listed.length)
    expect.soft(listed, name).toEqual(declared)
  }
})
