/**
 * An application with one function that uses as much processor time as the caller requests. It runs
 * standalone or under `mpreg run`.
 */
import { createNode } from '../../src/node/app/index.ts'

/**
 * The number of loop steps (about 2 µs) between two clock readings, each of which costs a system
 * call.
 */
const STEPS = 2_000

function usedUs(): number {
  const { system, user } = process.cpuUsage()
  return system + user
}

const node = await createNode({ port: Number(process.argv[2]), logLevel: 'WARNING' })
node.register('bench.spin', (us: number) => {
  let sum = 0
  for (const endUs = usedUs() + us; usedUs() < endUs; )
    for (let step = 0; step < STEPS; step++) sum ^= step
  return sum
})
await node.start()
node.stopOnSignals()
console.log(process.pid)
