/** What users and their hook learn about the runs that events have started. */
import { expect, it } from 'vitest'
import type { AttachOptions } from '../../../src/index.ts'
import { listRuns, startSite } from './users-world.ts'

async function withCarts(canFollow: AttachOptions['canFollow']) {
  const { logIn, node } = await startSite({ canFollow })
  node.workflow('cart', () => {}, {
    on: { event: 'added', key: 'cart' },
    cancelOn: { event: 'left', match: 'user' },
  })
  const { events } = node
  for (const id of ['acme', 'other']) {
    const data = { cart: `cart:${id}`, user: 1 }
    await (await events.send('added', data, { id, tags: { tenant: id } })).effects()
  }
  return logIn({ id: 'acme', list: ['workflow.cart'] })
}

it("lets canFollow decide by a run's tags, and gives each row its key", async () => {
  const asked: unknown[] = []
  const user = await withCarts(({ id }, { eventKey, tags }) => {
    asked.push([eventKey, tags])
    return tags?.tenant === id
  })
  const statusOf = (id: string) => user.job('workflow.cart', `added~${id}`).status()
  expect((await statusOf('acme')).state).not.toBe('unknown')
  const [hidden, missing] = [await statusOf('other'), await statusOf('none')]
  expect(hidden).toMatchObject({ state: 'unknown', error: missing.error })
  expect(asked).toEqual([
    ['cart:acme', { tenant: 'acme' }],
    ['cart:other', { tenant: 'other' }],
    [undefined, undefined],
  ])
  const { runs } = await listRuns(user, { workflow: 'cart' })
  expect(runs.map(({ eventKey, tags }) => [eventKey, tags])).toEqual([['cart:acme', {}]])
})
