import { describe, expect, it } from 'vitest'
import { TrustedProxies } from '../../../core/transport/index.ts'
import { commandRoute } from './command-route.ts'
import type { ManagementRequest } from './route.ts'
import type { ManagementOrder } from './views.ts'

const ALL = ['acknowledge', 'operate', 'administer']

function ask(permission: string, address: string, allowInsecure = false) {
  const route = commandRoute(
    {
      ...{ method: 'POST', path: '/', description: '', permission },
      run: async (order: ManagementOrder) => order,
    },
    allowInsecure,
  )
  const actor = { name: 'ada', permissions: ALL }
  return (async () =>
    route.reply({
      actor,
      credentials: new TrustedProxies().visitorOf({ remoteAddress: address }, {}),
    } as unknown as ManagementRequest))()
}

describe('management commands over plain HTTP', () => {
  it('change a node only from its own host, unless a setting allows more', async () => {
    await expect(ask('operate', '10.0.0.9')).rejects.toMatchObject({ status: 403 })
    expect(await ask('operate', '::ffff:127.0.0.1')).toMatchObject({ permissions: ALL })
    expect(await ask('operate', '10.0.0.9', true)).toMatchObject({ permissions: ALL })
  })

  it('from other hosts can acknowledge, but get no permission to change a node', async () => {
    expect(await ask('acknowledge', '10.0.0.9')).toMatchObject({ permissions: ['acknowledge'] })
  })
})
