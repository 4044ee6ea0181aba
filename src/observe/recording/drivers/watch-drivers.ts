/**
 * Measures the database and Redis drivers of the whole process, its other sockets and its child
 * processes, while any node wants that. No value of a request or of its answer is recorded.
 */

import type { Cancel } from '../../../core/base/index.ts'
import { watchBlockingChildren } from '../blocking-children.ts'
import { watchChildProcesses } from '../child-processes.ts'
import type { DependencyMeters } from '../dependency-meters.ts'
import { watchNameLookups } from '../sockets/name-lookups.ts'
import { watchSockets } from '../sockets/watch-sockets.ts'
import { ClientSpans } from '../spans/client-spans.ts'
import { InnerSpans } from '../spans/inner-spans.ts'
import { watchSdkSpans } from '../spans/sdk-spans.ts'
import { namedListeners, namedPrototypes } from './driver-classes.ts'
import { DriverWatch } from './driver-watch.ts'
import { wrapIoredis, wrapIoredisPipeline } from './ioredis.ts'
import { watchLoadedModules } from './loaded-modules.ts'
import { wrapMysqlConnection, wrapMysqlPool } from './mysql2.ts'
import { watchNodeRedis } from './node-redis.ts'
import { wrapPgClient, wrapPgPool } from './pg.ts'
import { watchPostgresJs } from './postgres-js.ts'
import { wrapSequelizePool, wrapTarn } from './resource-pools.ts'

let running: DriverWatch | undefined

export function watchDrivers(node: DependencyMeters): Cancel {
  running?.nodes.push(node)
  running ??= startWatch(node)
  const watch = running
  return () => {
    const index = watch.nodes.indexOf(node)
    if (index === -1) return
    watch.nodes.splice(index, 1)
    if (watch.nodes.length > 0) return
    watch.close()
    running = undefined
  }
}

function startWatch(first: DependencyMeters): DriverWatch {
  const watch = new DriverWatch(first, {
    pgClient: ['pg', wrapPgClient],
    pgPool: ['pg', wrapPgPool],
    ioredis: ['ioredis', wrapIoredis],
    ioredisPipeline: ['ioredis', wrapIoredisPipeline],
    mysqlConnection: ['mysql2', wrapMysqlConnection],
    mysqlPool: ['mysql2', wrapMysqlPool],
    tarn: ['tarn', wrapTarn],
    sequelizePool: ['sequelize-pool', wrapSequelizePool],
  })
  const adopt = watch.adoptPrototype.bind(watch)
  for (const [prototype, kind] of namedPrototypes) adopt(prototype, kind)
  namedListeners.add(adopt)
  watch.onClose(() => void namedListeners.delete(adopt))
  watch.patch('module-loading', (_, patch) => watchLoadedModules(patch, (one) => watch.adopt(one)))
  watch.patch('node-redis', watchNodeRedis)
  watch.patch('postgres-js', watchPostgresJs)
  watch.patch('opentelemetry', (_, patch) =>
    watchSdkSpans(patch, [new ClientSpans(watch), new InnerSpans()]),
  )
  watch.patch('sockets', watchSockets)
  watch.patch('dns', watchNameLookups)
  watch.patch('child-processes', watchChildProcesses)
  watch.patch('child-processes', watchBlockingChildren)
  return watch
}
