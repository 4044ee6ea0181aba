import { describe, expect, it } from 'vitest'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { sendThroughDeploys } from './serverless-deploys.ts'
import { rentDistantPostgres, ServerlessHost } from './serverless-host.ts'

describe.runIf(isPostgresNeeded)('the deployments of an application on a serverless host', () => {
  it('give each event its effects once, through deploys, previews, thaws, kills and rollbacks', async () => {
    expect(await sendThroughDeploys(1, 90)).toMatchObject({
      events: 90,
      kills: { atLimit: expect.toSatisfy((count: number) => count > 0) },
    })
  }, 600_000)

  it.each(['vercel', 'lambda'] as const)(
    'are frozen without a connection on %s',
    async (provider) => {
      await using database = await rentDistantPostgres(2)
      await using host = new ServerlessHost(database.url, {
        app: new URL('./serverless-events-app.ts', import.meta.url),
        forMs: 60_000,
        provider,
        variables: { EVENTS: 'paid' },
      })
      await host.call('shop.emit', [[['paid', 'first']]])
      await host.frozen()
      await host.call('shop.look')
      await host.frozen()
      await host.tick()
      await host.frozen()
      expect([host.effects().length, host.frozenConnections]).toEqual([1, 0])
    },
  )
})
