/**
 * A program with one function that takes as much processor time as it is asked to. It runs alone,
 * or under `mpreg run`.
 */
import { createNode } from '../../src/node/index.ts'

/** Between two looks at the clock, which each cost a system call: about 2 µs. */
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
