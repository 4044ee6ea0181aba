// A shop whose exports can hold both connections of its pool.
import { once } from 'node:events'
import { createServer } from 'node:http'

const { databaseUrl, library, sources } = JSON.parse(process.argv[2])
const { createNode } = await import(`${sources}index.ts`)
const settings = { host: '127.0.0.1', port: 0, logLevel: 'CRITICAL' }
const libraries = {
  async knex() {
    const { default: knex } = await import('knex')
    const db = knex({ client: 'pg', connection: databaseUrl, pool: { max: 2 } })
    return { query: () => db.raw('SELECT 1'), hold: (work) => db.transaction(work) }
  },
  async sequelize() {
    const { Sequelize } = await import('sequelize')
    const db = new Sequelize(databaseUrl, { logging: false, pool: { max: 2 } })
    return { query: () => db.query('SELECT 1'), hold: (work) => db.transaction(work) }
  },
}
// One library is loaded before the node starts, and the other after it.
const early = library === 'knex' && (await libraries.knex())
const node = await createNode({ ...settings, monitoringRequireToken: false })
await node.start()
const db = early || (await libraries[library]())

let gate = Promise.withResolvers()
gate.resolve()
let holders = 2
const server = createServer(async ({ url }, response) => {
  function hold() {
    if (++holders === 2) process.send('held')
    return gate.promise
  }
  await (url === '/export' ? db.hold(hold) : db.query())
  response.end()
}).listen(0, '127.0.0.1')
await once(server, 'listening')
const url = `http://127.0.0.1:${server.address().port}`

process.on('message', (message) => {
  if (message === 'hold') {
    gate = Promise.withResolvers()
    holders = 0
    for (const _ of [1, 2]) void fetch(`${url}/export`)
  } else gate.resolve(process.send('released'))
})

process.send({ url, monitoring: node.monitoringUrl })
