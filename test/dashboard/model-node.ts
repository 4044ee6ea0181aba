/**
 * The monitoring service of a node among 2,000 modelled ones, in a process of its own: what it
 * takes of a processor is not that of who asks. Prints its address, and then each second the
 * milliseconds that it has taken so far.
 */
import { createRealEnv, silentLog } from '../../src/base/index.ts'
import { createMonitorService } from '../../src/http-api/index.ts'
import { pageFolder } from '../../src/node/management/page-folder.ts'
import { fakeViews } from '../monitoring/fake-views.ts'
import { modelViews, serving } from '../monitoring/model-views.ts'

/** Of 2,000 nodes, in a second. */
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
