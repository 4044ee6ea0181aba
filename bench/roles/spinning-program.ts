/**
 * An application with one function that uses as much processor time as the caller requests. It runs
 * standalone or under `mpreg run`.
 */
import { createBenchNode } from '../node.ts'

/**
 * The number of loop steps (about 2 µs) between two clock readings, each of which costs a system
 * call.
 */
const STEPS = 2_000

function usedUs(): number {
  const { system, user } = process.cpuUsage()
  return system + user
}

const node = await createBenchNode({ port: Number(process.argv[2]) })
node.register('bench.spin', (us: number) => {
  let sum = 0
  for (const endUs = usedUs() + us; usedUs() < endUs;)
    for (let step = 0; step < STEPS; step++) sum ^= step
  return sum
})
await node.start()
node.stopOnSignals()
console.log(process.pid)
