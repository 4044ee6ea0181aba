/**
 * Checks that the samples in docs/build/web-server.md and its reference run against the packed
 * package, answer as the guide says, and exit on a signal. The NestJS sample is compiled.
 */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { type PackedProject, packCheckout } from '../../tooling/packed.ts'
import { connected, post } from './web-world.ts'

const PATIENCE = { timeout: 120_000 }
const guide = ['build', 'reference']
  .map((part) => readFileSync(path.join(root, 'docs', part, 'web-server.md'), 'utf8'))
  .join('')
const samples = [...guide.matchAll(/^```(?:ts|typescript)\n(.*?)^```/gms)].map(
  ([, text = '']) => text,
)
let project: PackedProject

beforeAll(() => {
  project = packCheckout()
})
afterAll(() => project.remove())

/**
 * Compiles and starts the sample that imports the given module.
 * @param more Source code to append to the sample.
 */
async function startSample(imported: string, more = '') {
  const [port] = await freePorts(1)
  const source = samples.find((text) => text.includes(`from '${imported}'`)) ?? ''
  writeFileSync(path.join(project.folder, 'sample.ts'), source.replace('3000', `${port}`) + more)
  const compilerOptions = {
    strict: true,
    module: 'nodenext',
    target: 'es2024',
    skipLibCheck: true,
    types: ['node'],
    experimentalDecorators: true,
    emitDecoratorMetadata: true,
  }
  writeFileSync(
    path.join(project.folder, 'tsconfig.json'),
    JSON.stringify({ compilerOptions, files: ['sample.ts'] }),
  )
  const options = { cwd: project.folder, env: { ...process.env, ADMIN_TOKEN: 'of-admins' } }
  const tsc = path.join(root, 'node_modules', 'typescript', 'bin', 'tsc')
  const compiled = await promisify(execFile)(process.execPath, [tsc], options).catch(
    (error) => error,
  )
  expect(compiled.stdout).toBe('')

  const child = spawn(process.execPath, ['sample.js'], { ...options, stdio: 'ignore' })
  onTestFinished(() => void child.kill('SIGKILL'))
  const ended = once(child, 'exit')
  const at = `localhost:${port}`
  await expect
    .poll(() => fetch(`http://${at}/`).then(({ status }) => status), PATIENCE)
    .toBeLessThan(500)
  return {
    at,
    stop() {
      child.kill('SIGTERM')
      return ended
    },
  }
}

const TYPED_NODE = `
import { createNode } from 'mpreg'
const typed = await createNode({ enableDefaultQueue: true })
declare module 'mpreg/fastify' {
  interface FastifyMpregTypes {
    node: typeof typed
  }
}
export const queues = (): object => app.mpreg.queues
`

describe('the samples of the guide', () => {
  it.each([
    ['express', ''],
    ['fastify', TYPED_NODE],
  ])('serve routes and clients on one port: %s', async (framework, more) => {
    const { at, stop } = await startSample(framework, more)

    expect(await (await fetch(`http://${at}/prices/fig`)).json()).toBe(75)
    expect(await (await connected(`ws://${at}/mpreg`)).call('price', 'pear')).toBe(100)
    expect(await stop()).toEqual([0, null])
  })

  it('serve the gateway and the dashboard', async () => {
    const { at, stop } = await startSample('node:http')

    const price = await post(
      `http://${at}/api/price`,
      { item: 'fig' },
      { Authorization: 'Bearer public' },
    )
    const nodes = await fetch(`http://${at}/admin/mgmt/v1/nodes`, {
      headers: { Authorization: 'Bearer of-admins' },
    })

    expect([await price.json(), nodes.status]).toEqual([75, 200])
    expect(await (await fetch(`http://${at}/admin`)).text()).toContain('src="/admin/ui/assets/')
    expect(await stop()).toEqual([0, null])
  })

  it('run the decorated methods of NestJS', async () => {
    const { at, stop } = await startSample('mpreg/nestjs')
    const page = await connected({ url: `ws://${at}/mpreg`, authToken: 'public' })
    const invoiced = Promise.withResolvers<unknown>()
    await page.subscribe('orders.invoiced', ({ payload }) => invoiced.resolve(payload))

    await page.call('order', 'fig')

    expect(await invoiced.promise).toBe('fig')
    // Nest raises the signal again after its hooks.
    expect(await stop()).toEqual([null, 'SIGTERM'])
  })
})
