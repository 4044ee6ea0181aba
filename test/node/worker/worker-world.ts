/** A place for generated programs whose queues are served by the sessions of database workers. */
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import type { Node } from '../../../src/index.ts'
import { OwnDeployment } from '../../../src/jobs/server/deployments/own-deployment.ts'
import { identityOf } from '../../../src/node/worker/host-deployment.ts'
import { WorkerSession } from '../../../src/node/worker/worker-session.ts'
import { newName, startNode } from '../../jobs/database-client/database.ts'
import type { OpenWorld } from '../../jobs/workflows/generated/worlds.ts'

/** @param second What shares the queues with the first worker. */
export function onWorkers(databaseUrl: string, second: 'node' | 'worker'): OpenWorld {
  return async () => {
    const env = createRealEnv({ log: silentLog })
    const clusterId = newName()
    const members: (Node | undefined)[] = []
    async function start(index: number): Promise<Node> {
      if (index === 1 && second === 'node') return startNode(databaseUrl, { clusterId })
      const own = new OwnDeployment(env, identityOf({}))
      const session = new WorkerSession(env, {
        databaseUrl,
        clusterId,
        own,
        program: {},
        watch: () => Promise.reject(new Error('no alerts')),
      })
      await session.opened()
      session.start()
      // Some programs call `echo` until it succeeds, and only nodes have that function.
      const callWith = async (...[options, fun, ...args]: Parameters<Node['callWith']>) =>
        fun === 'echo' ? args[0] : session.client.callWith(options, fun, ...args)
      return { callWith, stop: () => session.close() } as unknown as Node
    }
    for (const index of [0, 1]) members[index] = await start(index)
    return {
      env,
      isReal: true,
      isApart: false,
      node: (index) => members[index],
      async restart(index) {
        const member = members[index]
        members[index] = undefined
        await member?.stop()
        members[index] = await start(index)
      },
      async meet() {},
      settle: (promise) => promise,
      close: async () => void (await Promise.all(members.splice(0).map((one) => one?.stop()))),
    }
  }
}
