import { expect, it, vi } from 'vitest'
import { createVirtualEnv, currentScope } from '../index.ts'
import { SubscriberScopes } from './subscriber-scopes.ts'

it.each([
  ['resolves', 1, 'fulfilled'],
  ['rejects', 0, 'rejected'],
])(
  'counts a nested failure of a handler that %s as tolerated %i times',
  async (_, times, status) => {
    const tolerated = vi.fn()
    const handled = new SubscriberScopes(createVirtualEnv({ seed: 1 })).run('orders', async () => {
      Object.assign(currentScope() ?? {}, { nested: { failures: [{ tolerated }] } })
      if (status === 'rejected') throw new Error('no stock')
    })
    expect(await Promise.allSettled([handled])).toMatchObject([{ status }])
    expect(tolerated).toHaveBeenCalledTimes(times)
  },
)
