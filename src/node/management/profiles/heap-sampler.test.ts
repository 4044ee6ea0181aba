import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

const PROGRAM = `
import { Session } from 'node:inspector/promises'
import { setImmediate } from 'node:timers/promises'
import { sampleAllocations } from ${JSON.stringify(new URL('heap-sampler.ts', import.meta.url).href)}
const session = new Session()
session.connect()
const discard = () => Array(100_000).fill(0.5).length
const bytesOf = (node, isInside = node.callFrame.functionName === 'discard') =>
  node.children.reduce((sum, one) => sum + bytesOf(one, isInside || undefined), isInside ? node.selfSize : 0)
let most = 0
for (let round = 1; round <= 12; round++) {
  const end = await sampleAllocations(session)
  for (let call = 0; call < round; call++) discard(await setImmediate())
  most = Math.max(most, bytesOf((await end()).head))
}
console.log(most)
`

it('counts no garbage that was allocated during a collection', async () => {
  const flags = ['--stress-incremental-marking', '--input-type=module', '--eval', PROGRAM]
  const { stdout } = await promisify(execFile)(process.execPath, flags)
  // Each discarded array has 800,000 bytes.
  expect(Number(stdout)).toBeLessThan(400_000)
})
