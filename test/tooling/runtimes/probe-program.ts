/** Prints what the probe makes of a blocked event loop, and whether patterns are refused. */
import { setTimeout as sleep } from 'node:timers/promises'
import { compilePattern } from '../../../src/cache/server/advanced/pattern.ts'
import { createProcessProbe } from '../../../src/node/host/runtime/process-probe.ts'

const probe = createProcessProbe()
probe.start()
await sleep(50)
Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200)
await sleep(50)
const pattern = await Promise.resolve('a+')
  .then((source) => compilePattern(source)('a'))
  .catch(({ message }) => message)
console.log(
  JSON.stringify({ ...probe.read(), ...probe.memory?.(), ...probe.interval?.(), pattern }),
)
probe.stop()
