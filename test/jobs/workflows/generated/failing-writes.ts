/** Cases in which the writes of a node's SQLite file fail, until the node stops or is killed. */
import { createSeededRandom } from '../../../../src/core/base/index.ts'
import { createTestFabric } from '../../../../src/testing.ts'
import { FailingDisk } from '../../../node/storage/failing-disk.ts'
import { type Case, type Fault, generateCase } from './cases.ts'
import { DEPLOYS, FEATURES, featuresOf } from './features.ts'
import { pick } from './programs.ts'
import { type OpenWorld, pause } from './worlds.ts'

const PROGRAMS = 3
/** If the runs need no further write for this long, the node ends without a failed one. */
const IDLE_MS = 3_000
const LOOK_MS = 20

export function generateDiskCase(seed: number): Case {
  const random = createSeededRandom(seed + 2_000_000, () => 0)
  const among = FEATURES.filter((feature) => !DEPLOYS.includes(feature))
  const fault: Fault = {
    kind: 'disk',
    index: 0,
    atMs: pick(random, [0, 0, random.int(100), random.int(1_000)]),
    kills: random.next() < 0.5,
    disk: {
      error: pick(random, ['full', 'io']),
      afterWrites: random.int(pick(random, [10, 40, 120])),
      share: pick(random, [0, 0.1, 0.3, 0.6, 1]),
      forMs: pick(random, [0, random.int(300), random.int(2_500)]),
      repairedMs: pick(random, [0, 0, 0, random.int(1_500)]),
    },
  }
  return { ...generateCase(seed, PROGRAMS, { features: featuresOf(seed, among) }), faults: [fault] }
}

/** One node in virtual time, which both workers use. */
export const onFailingDisk: OpenWorld = async (seed) => {
  const { disk, env, fabric } = await createDiskFabric(seed)
  return {
    env,
    isReal: false,
    isApart: false,
    node: () => (fabric.state(0) === 'up' ? fabric.node(0) : undefined),
    restart: () => Promise.reject(new Error('only a failing disk restarts this node')),
    async failDisk(failure, kills) {
      const before = disk.failures
      disk.fail(failure)
      for (let ms = 0; disk.failures === before && ms < IDLE_MS; ms += LOOK_MS)
        await pause(env, LOOK_MS)
      await pause(env, failure.forMs)
      if (failure.repairedMs > 0) disk.repair()
      await pause(env, failure.repairedMs)
      if (kills) fabric.crash(0)
      else await fabric.stopping(0)
      disk.abandon()
      disk.repair()
      await pause(env, 500)
      await fabric.starting(0)
    },
    meet: () => Promise.resolve(),
    settle: (promise) => fabric.settle(promise, 3_600_000),
    async close() {
      fabric.close()
      disk[Symbol.dispose]()
    },
  }
}

/** Node 0 has the disk, and the second host only lends its clock. */
export async function createDiskFabric(seed: number) {
  const fabric = await createTestFabric({
    nodes: 2,
    seed,
    start: false,
    disks: true,
    settings: (index) => (index === 0 ? { persistenceConfig: { mode: 'memory' } } : { peers: [] }),
  })
  await fabric.start(1)
  const env = fabric.env(1)
  const disk = new FailingDisk(env)
  fabric.machine(0).openStorage = () => disk.open()
  await fabric.start(0)
  return { disk, env, fabric }
}
