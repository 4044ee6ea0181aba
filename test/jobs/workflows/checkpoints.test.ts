/** The contract types the checkpoints of steps, and checks them. */
import { expect, expectTypeOf, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { connect, createNode, defineContract } from '../../../src/index.ts'

const contractWith = <S extends z.ZodType>(copy: S) =>
  defineContract({ workflows: { import: { input: z.null(), checkpoints: { copy } } } })

async function startNode() {
  const node = await createNode({ port: 0, logLevel: 'CRITICAL', monitoringEnabled: false })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

it('reads a stored checkpoint with the schema of a later deploy', async () => {
  const { url, workflows } = await startNode()
  const page = z.object({ page: z.number() })
  const options = { onError() {} }

  await using first = await connect({ url, contract: contractWith(page) })
  const saving = first.workflow(
    'import',
    (run) =>
      run.step(
        'copy',
        async ({ saveCheckpoint }) => {
          await saveCheckpoint({ page: 7 })
          // @ts-expect-error The page must be a number.
          await saveCheckpoint({ page: 'eight' })
        },
        { checkpoint: { page: 1 } },
      ),
    options,
  )
  await saving.ready
  const run = await workflows.start('import', null)
  await expect(run.result()).rejects.toThrow(/a checkpoint of step 'copy' does not fit.*page/)
  await saving.stop()

  await using second = await connect({ url, contract: contractWith(z.string()) })
  const refusing = second.workflow(
    'import',
    (run) => run.step('copy', () => 'ran', { checkpoint: '' }),
    options,
  )
  await run.retry()
  await expect(run.result()).rejects.toThrow("the stored checkpoint of step 'copy' does not fit")
  await refusing.stop()

  const wider = page.extend({ row: z.number().default(0) })
  await using third = await connect({ url, contract: contractWith(wider) })
  third.workflow('import', async (run) => {
    // @ts-expect-error The contract declares another checkpoint for this step.
    void (() => run.step('copy', () => 1, { checkpoint: 'text' }))
    await run.step('other', ({ checkpoint }) => checkpoint.length, { checkpoint: 'undeclared' })
    const checkpoint = await run.step('copy', (step) => step.checkpoint, {
      checkpoint: { page: 1 },
    })
    expectTypeOf(checkpoint).toEqualTypeOf<{ page: number; row: number }>()
    return checkpoint
  })
  await run.retry()
  expect(await run.result()).toEqual({ page: 7, row: 0 })
})
