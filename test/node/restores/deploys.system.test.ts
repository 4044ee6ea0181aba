/** What replicas store for themselves and for their cluster, after all of them were replaced. */
import { expect, it } from 'vitest'
import { createNode, type SystemDefinition, type SystemHost } from '../../../src/index.ts'
import { isPostgresNeeded } from '../storage/postgres-server.ts'
import { startServer } from './servers.ts'

type Storage = NonNullable<ReturnType<SystemHost['storage']>>

const custom: SystemDefinition<() => Storage, undefined> = {
  name: 'custom',
  create: (host) => ({ api: () => host.storage() as Storage, snapshot: () => undefined }),
}

it.runIf(isPostgresNeeded)(
  'a deploy keeps namespace rules, and all state of a custom system that is called durable',
  async (test) => {
    const { url } = await startServer(test)
    async function start() {
      const node = await createNode(
        { host: '127.0.0.1', port: 0, logLevel: 'CRITICAL', databaseUrl: url },
        { systems: [custom] },
      )
      test.onTestFinished(() => node.stop())
      await node.start()
      const own = node.system(custom)?.() as Storage
      return { node, parts: [own, own.cluster ?? own] }
    }

    const before = await start()
    for (const { keys, logs } of before.parts) {
      await keys.put('custom', 'key', 'value', null)
      await logs.write('custom', { entries: ['entry'] })
    }
    const rules = [{ namespace: 'svc.secret', visibility: ['nobody'] }]
    await before.node.call('namespace_policy_apply', { rules, enabled: true })
    await before.node.stop()

    const after = await start()
    const found = after.parts.map(async ({ isDurable, keys, logs }) => [
      isDurable,
      await keys.get('custom', 'key', 0),
      await logs.read('custom', 1, 9),
    ])
    expect(await Promise.all(found)).toEqual([
      [false, undefined, []],
      [true, 'value', ['entry']],
    ])
    expect(await after.node.call('namespace_policy_export')).toMatchObject({ rules })
  },
)
