/** Prints how many bytes of each finished run V8 has copied to its old generation. */
import { GCProfiler } from 'node:v8'
import { createNode } from '../../../src/index.ts'

const RUNS = 2_000
const LANES = 8

const node = await createNode({ port: 0, logLevel: 'CRITICAL' })
node.workflow(
  'steps',
  async (run) => {
    for (let step = 0; step < 5; step++) await run.step(`step-${step}`, () => step)
  },
  { concurrency: LANES },
)
await node.start()

async function lane(): Promise<void> {
  for (let left = RUNS / LANES; left > 0; left--)
    await (await node.workflows.start('steps', null)).result()
}
const runAll = () => Promise.all(Array.from({ length: LANES }, lane))

await runAll()
const profiler = new GCProfiler()
profiler.start()
await runAll()
const minor = profiler.stop().statistics.filter(({ gcType }) => gcType === 'Scavenge')
const oldBytes = ({ heapSpaceStatistics }: (typeof minor)[number]['afterGC']): number =>
  heapSpaceStatistics.find(({ spaceName }) => spaceName === 'old_space')?.spaceUsedSize ?? 0
const bytes = minor.reduce((sum, one) => sum + oldBytes(one.afterGC) - oldBytes(one.beforeGC), 0)
console.log(JSON.stringify({ collections: minor.length, bytesPerRun: Math.round(bytes / RUNS) }))
await node.stop()
