/**
 * The management API below a path of a web server. dashboard.system.test.ts opens its page in a
 * browser.
 */
import { describe, expect, it } from 'vitest'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { listen, pagesServer, post, startNode } from './web-world.ts'

async function dashboard(settings: SettingsInput) {
  const node = await startNode({ monitoringEnabled: true, monitoringPort: 0, ...settings })
  const server = pagesServer()
  node.attach(server, { dashboard: '/ops/admin' })
  const admin = `http://${await listen(server)}/ops/admin`
  return { node, server, admin, api: `${admin}/mgmt/v1` }
}

describe('the dashboard on the port of a web server', () => {
  it('requires a token, even from the local host and if token checks are turned off', async () => {
    const { api, node } = await dashboard({ monitoringRequireToken: false })

    const refused = await fetch(`${api}/nodes`)

    expect((await fetch(`${node.monitoringUrl}/mgmt/v1/nodes`)).status).toBe(200)
    expect(refused.status).toBe(403)
    expect(await refused.text()).toContain('set monitoring_token')
  })

  it('admits tokens with a role, and scopes its cookie to its path', async () => {
    const { admin, api, server } = await dashboard({
      monitoringToken: 'of-admins',
      authTokens: { pages: 'public', ada: 'of-ada' },
      tokenRights: { pages: { subscribe: ['#'] }, ada: { role: 'reader' } },
    })
    const statusWith = async (token: string) =>
      (await fetch(`${api}/nodes`, { headers: { Authorization: `Bearer ${token}` } })).status

    const [cookie = ''] = (
      await post(`${api}/session`, { token: 'of-admins' })
    ).headers.getSetCookie()
    const events = await fetch(`${api}/events`, { headers: { cookie } })

    expect((await fetch(`${api}/nodes`)).status).toBe(401)
    expect([await statusWith('public'), await statusWith('of-ada')]).toEqual([401, 200])
    expect(cookie).toContain('Path=/ops/admin/mgmt;')
    expect(events.headers.get('Content-Type')).toContain('text/event-stream')
    expect((await fetch(admin, { redirect: 'manual' })).headers.get('Location')).toBe(
      '/ops/admin/ui/',
    )
    expect(await (await fetch(`${admin}/metrics`)).text()).toBe('page GET /ops/admin/metrics')
    // The event stream must not keep the server open.
    const closed = new Promise((resolve) => server.close(resolve))
    await expect(events.text()).rejects.toThrow()
    server.closeIdleConnections()
    await closed
  })
})
