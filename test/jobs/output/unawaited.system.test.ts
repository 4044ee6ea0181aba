/** Chunks that a step does not await take little more memory than their text. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { createNode, defineContract, type OutputWriter } from '../../../src/index.ts'
import { QUIET } from '../../node/web/web-world.ts'
import { sampleOf } from '../../support/sampled.ts'

const TOKENS = 1_000_000

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')

function heapBytes(): number {
  collectGarbage()
  return process.memoryUsage().heapUsed
}

/** Returns by how many bytes the heap grows for each token. */
function flood({ write }: OutputWriter, token: (at: number) => unknown): number {
  const before = heapBytes()
  for (let at = 0; at < TOKENS; at++) void write(token(at))
  return (heapBytes() - before) / TOKENS
}

async function runStep(work: (output: OutputWriter) => unknown, schema?: z.ZodType) {
  const contract =
    schema && defineContract({ workflows: { answer: { input: z.null(), output: schema } } })
  const node = await createNode(QUIET, contract && { contract })
  onTestFinished(() => node.stop())
  await node.start()
  const options = { steps: { retries: 0 }, onError() {} }
  await node.workflow('answer', (run) => run.step('write', ({ output }) => work(output)), options)
    .ready
  return node.workflows.start('answer', null)
}

it.each(
  sampleOf([
    ['as the first chunks', false, undefined],
    ['after an awaited chunk', true, undefined],
    ['with a schema', false, z.number()],
  ]),
)('a million tokens are all stored in order: %s', async (_, waits, schema) => {
  const run = await runStep(async (output) => {
    if (waits) {
      await output.write(-1)
      await run.output().next()
    }
    return flood(output, (at) => at)
  }, schema)
  expect(await run.result()).toBeLessThan(20)
  let next = waits ? -1 : 0
  for await (const event of run.output()) if (event.type === 'chunk' && event.value === next) next++
  expect(next).toBe(TOKENS)
})

it.each(
  sampleOf([
    ['beyond the limit of the output', undefined, 'has reached its limit'],
    [
      'that wait for an asynchronous schema',
      z.string().refine(async () => true),
      'wait for an asynchronous schema',
    ],
  ]),
)('tokens %s fail their step, and do not pile up', async (_, schema, problem) => {
  let bytes = Number.NaN
  const run = await runStep((output) => {
    bytes = flood(output, () => 'a word'.repeat(9))
  }, schema)
  await expect(run.result()).rejects.toThrow(problem)
  expect(bytes).toBeLessThan(100)
})
