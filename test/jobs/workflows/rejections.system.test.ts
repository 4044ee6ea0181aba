/** Tests in a process of its own which unhandled rejections end it. */
import { spawnSync } from 'node:child_process'
import { expect, it } from 'vitest'

const program = (listener: string) => `
  import { createNode } from '${new URL('../../../src/index.ts', import.meta.url)}'
  ${listener}
  const node = await createNode({ port: 0, logLevel: 'CRITICAL' })
  node.workflow('upload', async (run) => {
    const thumbnail = run.step('read', () => 1).then(() => Promise.reject(new Error('not a picture')))
    await run.sleep('scan', 50)
    await thumbnail
  })
  await node.start()
  const run = await node.workflows.start('upload', null)
  console.log(await run.result().catch((error) => error.reason))
  Promise.reject(new Error('a mistake of the application'))`

it.each([
  ['by default', '', 1],
  ['through its own listener', "process.on('unhandledRejection', () => process.exit(7))", 7],
])(
  "a run's rejection fails only the run, and any other ends the process %s",
  (_, listener, code) => {
    const args = ['--input-type=module', '--eval', program(listener)]
    const { status, stderr, stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' })
    expect([stdout, status]).toEqual(['not a picture\n', code])
    expect(stderr).not.toMatch(/not a picture|Warning: Promise/)
  },
)
