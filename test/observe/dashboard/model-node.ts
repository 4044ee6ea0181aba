/**
 * Runs the monitoring service of one node in a model of 2,000 nodes. It has its own process, so
 * that its processor time is measured separately from that of its clients. It prints its address,
 * and then once per second the milliseconds of processor time used so far.
 */
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { pageFolder } from '../../../src/node/management/common/page-folder.ts'
import { createMonitorService } from '../../../src/observe/http-api/index.ts'
import { fakeViews } from '../monitoring/fake-views.ts'
import { modelViews, serving } from '../monitoring/model-views.ts'

/** The number of heartbeats per second from all 2,000 nodes. */
const BEATS = 67

const { events, fabric, views } = modelViews(2_000)
const ids = fabric.nodes.map(({ node_id }) => node_id)
const service = createMonitorService(fakeViews({}), {
  ...{
    env: createRealEnv({ log: silentLog }),
    host: '127.0.0.1',
    port: 0,
    cors: true,
    token: null,
    tokenRequired: false,
    allowedOrigins: [],
  },
  ...serving(views, { pageFolder }),
})
await service.start()
console.log(`http://127.0.0.1:${service.port}`)

let second = 0
setInterval(() => {
  second++
  const beating = Array.from(
    { length: BEATS },
    (_, i) => ids[(second * BEATS + i) % ids.length] as string,
  )
  const now = Date.now() / 1000
  events.publish('numbers', {
    columns: {
      node_id: beating,
      observed_at: beating.map(() => now),
      calls_per_second: beating.map(() => second),
    },
  })
  const { system, user } = process.cpuUsage()
  console.log(`second ${second}: ${(system + user) / 1000} ms`)
}, 1_000)
