// Reports which waits for a pool end in an unhandled rejection, first without a node and then with
// one.
import { createRequire } from 'node:module'
import { setImmediate as turn } from 'node:timers/promises'

const { sources } = JSON.parse(process.argv[2])
const require = createRequire(import.meta.url)
const [tarn, sequelize] = ['tarn', 'sequelize-pool'].map((name) => require(name).Pool)
const options = { min: 0, max: 1, create: async () => ({}), destroy() {}, validate: () => true }
const refusing = { ...options, create: () => Promise.reject(new Error('refused')) }

async function tarnWithResource() {
  const pool = new tarn(options)
  const resource = await pool.acquire().promise
  return { pool, release: () => pool.release(resource) }
}

const waits = {
  async 'tarn, aborted beside a free resource'() {
    const { pool, release } = await tarnWithResource()
    release()
    pool.acquire().abort()
  },
  async 'tarn, aborted in the queue'() {
    ;(await tarnWithResource()).pool.acquire().abort()
  },
  async 'tarn, aborted after a release'() {
    const { pool, release } = await tarnWithResource()
    const pending = pool.acquire()
    release()
    pending.abort()
  },
  'tarn, refused': () => void new tarn({ ...refusing, propagateCreateError: true }).acquire(),
  'sequelize-pool, refused': () => void new sequelize(refusing).acquire(),
  'sequelize-pool, refused and caught': () => new sequelize(refusing).acquire().catch(() => {}),
  async 'sequelize-pool, draining'() {
    const pool = new sequelize(options)
    await pool.drain()
    void pool.acquire()
  },
}

let unhandled = 0
process.on('unhandledRejection', () => unhandled++)

async function countRejections() {
  const counts = {}
  for (const [name, wait] of Object.entries(waits)) {
    unhandled = 0
    await wait()
    for (const _ of [1, 2, 3]) await turn()
    counts[name] = unhandled
  }
  return counts
}

const acquires = () => [tarn, sequelize].map(({ prototype }) => prototype.acquire)
const [alone, originals] = [await countRejections(), acquires()]
const { createNode } = await import(`${sources}index.ts`)
const settings = { host: '127.0.0.1', port: 0, logLevel: 'CRITICAL' }
await (await createNode(settings)).start()
const areWrapped = acquires().every((acquire) => !originals.includes(acquire))
process.send({ alone, areWrapped, beside: await countRejections() })
