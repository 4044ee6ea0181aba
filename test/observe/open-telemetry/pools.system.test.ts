import { afterAll, beforeAll, describe, it, vi } from 'vitest'
import type { WorkSummary } from '../../../src/core/wire/index.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { installPackages, launch } from './instrumented.ts'

const WAIT = { timeout: 45_000, interval: 500 }
const WITH_KNEX_SPANS = `
const { TracerProvider } = require('@opentelemetry/sdk-trace')
require('@opentelemetry/api').trace.setGlobalTracerProvider(new TracerProvider())
new (require('@opentelemetry/instrumentation-knex').KnexInstrumentation)()`

describe.skipIf(!isPostgresNeeded)('the pool of a library', { timeout: 240_000 }, () => {
  let server: PostgresServer
  beforeAll(async () => {
    installPackages()
    server = await createPostgresServer()
    await server.start()
  }, 300_000)
  afterAll(() => server?.dispose())

  it.concurrent.for(['knex', 'sequelize'])(
    'shows its waits and holders: %s',
    async (library, context) => {
      const { expect } = context
      const shop = await launch<{ url: string; monitoring: string }>(context, 'pools.mjs', {
        preload: WITH_KNEX_SPANS,
        options: { databaseUrl: server.url, library },
      })
      const { monitoring, url } = shop.first
      const { host } = new URL(server.url)
      const text = async (path: string) => (await fetch(`${monitoring}/mgmt/v1/${path}`)).text()
      await text('work')
      for (const path of ['/export', '/items']) for (let n = 0; n < 4; n++) await fetch(url + path)
      await shop.ask('hold')
      const waiting = [1, 2, 3].map(() => fetch(`${url}/items`))
      await vi.waitFor(async () => {
        const open = await text('work/open?kind=route&name=GET%20/items')
        expect(open).toContain(`a connection of the pool to ${host}`)
        const { waits } = JSON.parse(await text('investigation?kind=route&name=GET%20/items'))
        expect(JSON.stringify(waits)).toMatch(/The connections are held by.*GET \/export/)
      }, WAIT)
      await shop.ask('release')
      await Promise.all(waiting)

      await vi.waitFor(async () => {
        const rows: WorkSummary[] = JSON.parse(await text('work?kind=dependency&by=caller')).work
        const counts = rows
          .filter(({ label, operation }) => label === 'route:GET /items' && operation !== 'open')
          .map(({ count, name, operation }) => `${name} ${operation} ${count}`)
        // The route has its name from its third request on.
        expect(counts.sort()).toEqual([`${host}  4`, `${host} acquire 4`, `${host} hold 4`])
      }, WAIT)
      const [trace] = JSON.parse(await text('traces?name=GET%20/items&slower_than_ms=100')).traces
      expect(await text(`timelines/${trace.trace_id}?whole=true`)).toContain(`${host} (pool)`)
    },
  )
})

it('leaves the rejection of a wait handled or unhandled', { timeout: 300_000 }, async (context) => {
  type Counts = Record<string, number>
  const { first } = await launch<{ alone: Counts; beside: Counts }>(context, 'rejections.mjs')
  context.expect(new Set(Object.values(first.alone))).toEqual(new Set([0, 1]))
  context.expect(first).toEqual({ alone: first.alone, areWrapped: true, beside: first.alone })
})
