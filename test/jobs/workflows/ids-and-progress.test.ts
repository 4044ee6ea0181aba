/** A run is found by the id that the application gave it, and its progress has a contract. */
import { expect, expectTypeOf, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { createNode, defineContract, hotNode } from '../../../src/index.ts'
import { createHooks } from '../../../src/react.ts'
import { QUIET, startNode } from '../../node/web/web-world.ts'
import { collect } from '../../support/collect.ts'

it('finds the run of a user by its id and that user, and says so if the user is missing', async () => {
  const node = await startNode()
  node.workflow('import', (run) => run.waitFor('go'), { onError() {} })
  const run = await node.workflows.start('import', null, { id: 'row-1', user: 'a/b' })
  const mistaken = node.workflows.get('import', 'row-1')
  expect((await mistaken.status()).error).toContain('pass that user')
  for (const attempt of [
    () => mistaken.cancel(),
    () => mistaken.result(),
    () => mistaken.signal('go', 1),
  ])
    await expect(attempt()).rejects.toThrow(/pass th\w+ user/)
  expect(node.job(run.queue, 'row-1', { user: 'a/b' }).id).toBe(run.id)
  expect(node.workflows.get('import', run.id, { user: 'a/b' }).id).toBe(run.id)
  expect(await node.workflows.get('import', 'row-1', { user: 'a/b' }).cancel()).toBe(true)
  await expect(run.result()).rejects.toThrow('cancelled')
})

it.each([false, true])('types and strips progress (asynchronous schema: %s)', async (isAsync) => {
  const plain = z.object({ done: z.number(), at: z.date() })
  const progress = isAsync ? plain.refine(async () => true) : plain
  const contract = defineContract({
    richValues: true,
    workflows: { import: { input: z.null(), progress }, other: { input: z.null() } },
    queues: { pages: { payload: z.null(), progress } },
  })
  const node = await createNode(QUIET, { contract })
  onTestFinished(() => node.stop())
  await node.start()
  await node.declareQueue('pages')
  const report = { done: 1, at: new Date(0), secret: 'kept back' }
  node.consume('pages', ({ reportProgress }) => reportProgress(report))
  node.workflow('import', (run) => {
    expectTypeOf(run.reportProgress).parameter(0).toEqualTypeOf<z.input<typeof plain>>()
    run.reportProgress(report)
  })
  for (const job of [
    await node.workflows.start('import', null),
    await node.submit('pages', null),
  ]) {
    await job.result()
    const status = await job.status()
    expectTypeOf(status.progress?.done).toEqualTypeOf<number | undefined>()
    expect([status.progress]).toEqual([{ done: 1, at: new Date(0) }])
    expect(await collect(job.progress())).toEqual([status.progress])
  }
  const { useJob, useWorkflow } = createHooks({ contract })
  expectTypeOf(() => useWorkflow('import', 'a').status?.progress?.done).returns.toEqualTypeOf<
    number | undefined
  >()
  expectTypeOf(() => useJob('pages', 'a').status?.progress?.at).returns.toEqualTypeOf<
    Date | undefined
  >()
  expectTypeOf(() => useWorkflow('other', 'a').status?.progress).returns.toEqualTypeOf<
    string | undefined
  >()
})

it.each([
  [true, { file: 'a', dryRun: true }, 0],
  [false, { file: 'a' }, 1],
])(
  'takes an edited contract, or warns (it is passed: %s)',
  async (isPassed, expected, warnings) => {
    const lines: string[] = []
    async function load(input: z.ZodType) {
      const contract = defineContract({
        workflows: { import: { input } },
        functions: { same: { params: [input] } },
      })
      const logSink = (line: string) => lines.push(line)
      const create = () => createNode({ ...QUIET, logLevel: 'WARNING' }, { contract, logSink })
      const node = await hotNode(`edited ${isPassed}`, create, isPassed ? { contract } : {})
      node.register('same', (given) => given)
      node.workflow('import', (_run, given) => given)
      return node
    }
    await load(z.object({ file: z.string() }))
    await load(z.object({ file: z.string() }))
    const node = await load(z.object({ file: z.string(), dryRun: z.boolean() }))
    onTestFinished(() => node.stop())
    const input = { file: 'a', dryRun: true }
    expect(await (await node.workflows.start('import', input)).result()).toEqual(expected)
    expect(await node.call('same', input)).toEqual(expected)
    expect(lines.filter((line) => line.includes('previous contract'))).toHaveLength(warnings)
  },
)

it('names a mistyped option of the queue', async () => {
  const node = await startNode()
  const { ready } = node.workflow('import', () => {}, { queue: { maxOpenPerKy: 2 } as never })
  await expect(ready).rejects.toThrow('in JavaScript maxOpenPerKey?')
})
