/** Replicas with `databaseUrl` prove themselves to each other, so they can carry users. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createNode } from '../../../src/index.ts'
import {
  createPostgresServer,
  freePort,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { QUIET } from '../../node/web/web-world.ts'
import { describePrivacy } from './privacy-matrix.ts'
import { linked, startSite, until } from './users-world.ts'

describe.runIf(isPostgresNeeded)('replicas', { timeout: 120_000 }, () => {
  let server: PostgresServer
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
  })
  afterAll(() => server.dispose())

  const settingsOf = (clusterId: string) => ({
    ...QUIET,
    host: '127.0.0.1',
    databaseUrl: server.url,
    clusterId,
  })

  describePrivacy('on two replicas', async () => {
    const worker = await createNode({ ...settingsOf('linked'), enableDefaultCache: true })
    await worker.start()
    const entry = await createNode({ ...settingsOf('linked'), enableDefaultCache: true })
    await entry.start()
    await linked(entry, worker)
    const stop = () => Promise.all([entry.stop(), worker.stop()])
    return { entry, worker, publisher: worker, stop }
  })

  it('that cannot reach each other still share the revocation of a user', async () => {
    // Each advertises a port on which nothing listens, as behind address translation.
    const startApart = async () =>
      startSite(
        {},
        { ...settingsOf('apart'), advertisedUrls: [`ws://127.0.0.1:${await freePort()}`] },
      )
    const [first, second] = [await startApart(), await startApart()]
    const ada = await second.logIn({ id: 'ada', issuedAt: 1 }, { reconnect: false })
    const bob = await second.logIn({ id: 'bob', issuedAt: 1 }, { reconnect: false })
    void first.node.users.revoke('ada')
    await expect.poll(() => ada.state, { timeout: 30_000 }).toBe('closed')
    await expect(second.logIn({ id: 'ada', issuedAt: 1 })).rejects.toThrow('revoked')
    expect(bob.state).toBe('connected')
    expect(second.node.listPeers()).toEqual([])
  })

  it('store a revocation when the database is back, and only then confirm it', async () => {
    const old = await startSite({}, settingsOf('outage'))
    await server.stop()
    let isConfirmed = false
    const confirmed = old.node.users.revoke('eve').then(() => {
      isConfirmed = true
    })
    await expect(old.logIn({ id: 'eve', issuedAt: 1 })).rejects.toThrow('revoked')
    // Two seconds are more than a revocation takes while the database is up.
    const endMs = performance.now() + 2_000
    await until(() => performance.now() > endMs)
    expect(isConfirmed).toBe(false)
    await server.start()
    await confirmed
    await old.node.stop()
    const next = await startSite({}, settingsOf('outage'))
    await expect(next.logIn({ id: 'eve', issuedAt: 1 })).rejects.toThrow('revoked')
  })
})
