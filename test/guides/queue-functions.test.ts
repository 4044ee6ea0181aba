/** A worker in another language may pass arguments in the order that the reference gives. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { QUEUE_OPERATIONS } from '../../src/jobs/wire/index.ts'
import { createTestFabric } from '../../src/testing.ts'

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

it('takes null for the default subscriber in a positional call', async () => {
  using fabric = await createTestFabric({
    nodes: 1,
    seed: 1,
    settings: { enableDefaultQueue: true },
  })
  const call = (fun: string, ...args: unknown[]) => fabric.settle(fabric.node(0).call(fun, ...args))
  await fabric.settle(fabric.node(0).declareQueue('work'))
  const { id } = await fabric.settle(fabric.node(0).submit('work', 1))
  await call('queue_receive', 'work', 1, 5)
  expect(await call('queue_job_read', 'work', id, null, 1)).toMatchObject({ is_held: true })
})
