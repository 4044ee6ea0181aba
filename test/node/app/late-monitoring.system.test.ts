import { expect, it, onTestFinished } from 'vitest'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { createNode } from '../../../src/node/app/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../storage/postgres-server.ts'

it.runIf(isPostgresNeeded)(
  'a late load of monitoring outlasts an outage of the database',
  async () => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    const errors: string[] = []
    // Without the timers that would begin the load, only the request below does.
    const real = createRealEnv({ log: silentLog })
    const without = (kind: 'after' | 'every', skipped: number) => (ms: number, run: () => void) =>
      ms === skipped ? () => {} : real.timers[kind](ms, run)
    const timers = {
      ...real.timers,
      after: without('after', 1_000),
      every: without('every', 10_000),
    }
    async function started(options = {}) {
      const node = await createNode(
        { host: '127.0.0.1', port: 0, monitoringPort: 0, databaseUrl: server.url },
        { logSink: (line) => void errors.push(line), ...options },
      )
      onTestFinished(() => node.stop())
      await node.start()
      return node
    }
    await (await started()).stop()
    const node = await started({ env: { ...real, timers } })
    await server.stop('SIGINT')
    const status = fetch(`${node.monitoringUrl}/mgmt/v1/problems`).then(
      ({ status }) => status,
      String,
    )
    await expect
      .poll(() => errors.join(), { timeout: 30_000 })
      .toMatch(/monitoring (waits|service cannot)/)
    await server.start()
    expect(await status).toBe(200)
  },
)
