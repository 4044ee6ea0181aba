/** Checks the features that depend on details of the runtime, each with a program of its own. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/index.ts'
import { lacksServers, startServers } from '../../observe/drivers/servers.ts'
import type { RuntimeApplication } from './runtime-application.ts'

const TOKEN = 'the-token-of-the-test'

async function startShop() {
  const node = await createNode({ port: 0, logLevel: 'CRITICAL', authTokens: { app: TOKEN } })
  onTestFinished(() => node.stop())
  node.register('price', (item: string) => item.length * 25)
  node.workflow('order', (run) => run.step('charge', () => 75))
  await node.start()
  await node.declareQueue('orders')
  return { node, env: { OPTIONS: JSON.stringify({ url: node.url, authToken: TOKEN }) } }
}

export function checkClients(name: 'bun' | 'deno', application: () => RuntimeApplication): void {
  it('calls, subscribes and consumes', async () => {
    const output = await application().run(['client.mjs'], (await startShop()).env)
    expect(output).toEqual({ stdout: '75 ripe shipped fig\n', stderr: '' })
  })

  it.runIf(name === 'bun')('works in a bundle, where a node is refused', async () => {
    const app = application()
    const outdir = mkdtempSync(path.join(tmpdir(), 'mpreg-bundle-'))
    onTestFinished(() => rmSync(outdir, { recursive: true }))
    const options = { entrypoints: ['client.mjs', 'web.mjs'], target: 'bun', outdir }
    await app.run(['--eval', `await Bun.build(${JSON.stringify(options)})`])
    // A bundle remembers the folder of each module, which a server would not have.
    for (const file of ['client.js', 'web.js'].map((one) => path.join(outdir, one)))
      writeFileSync(file, readFileSync(file, 'utf8').replaceAll('mpreg-packed-', 'mpreg-absent-'))
    const { stdout } = await app.run([path.join(outdir, 'client.js')], (await startShop()).env)
    expect(stdout).toMatch(/^75 ripe shipped fig\n.*neither apiKey nor tls/)
    await expect(app.run([path.join(outdir, 'web.js')])).rejects.toThrow('--external mpreg')
  })

  it('checks the code of a workflow against the runs of a node', async () => {
    const app = application()
    const { node } = await startShop()
    await (await node.workflows.start('order', null)).result()
    function check(step: string) {
      const source = `import { createNode } from 'mpreg'
const node = await createNode()
node.workflow('order', async (run) => await run.step('${step}', (): number => 75))`
      app.write({ 'worker.mts': source })
      return app.mpreg('workflow', 'check', 'worker.mts', '--url', node.url, '--token', TOKEN)
    }
    await check('charge')
    await expect(check('pay')).rejects.toThrow(/worker\.mts:3/)
  })
}

export function checkFeatures(name: 'bun' | 'deno', application: () => RuntimeApplication): void {
  it('fails the job whose callback throws', async () => {
    const { stdout } = await application().run(['callbacks.mjs'])
    expect(stdout.match(/(?<=from )\w+/g)).toEqual(['timer', 'immediate', 'tick', 'file'])
  })

  it('gives no signal to a wait that has lost a plain race', async () => {
    expect((await application().run(['races.mjs'])).stdout).toBe('no no yes no\n'.repeat(3))
  })

  it('does not wait on SIGTERM for a web server that has had no request', async () => {
    await using program = application().launch('web.mjs')
    process.kill(Number((await program.line()).split(' ')[2]), 'SIGTERM')
    expect(await program.exitCode).toBe(0)
    expect(await program.stderr).not.toContain('To end sooner')
  })

  it("serves createHandler on the runtime's own server, and takes a heap snapshot", async () => {
    expect((await application().run(['handler.mjs'])).stdout).toBe('completed snapshot\n')
  })

  it('lets clients take turns, and pauses one that does not read', async () => {
    const file = path.join(import.meta.dirname, 'transport-program.ts')
    const seen = JSON.parse((await application().run([file])).stdout)
    expect(seen.handledBeforeOther).toBeLessThan(10)
    expect(seen.handledUnread).toBeLessThan(2_500)
    expect(seen.answers).toBe(5_000)
  })

  it.skipIf(lacksServers)('measures routes, requests, sockets and drivers', async () => {
    const { stop, urls } = await startServers()
    onTestFinished(stop)
    const { stdout } = await application().run(['measured.mjs'], { URLS: JSON.stringify(urls) })
    const thrown = ['HTTP 500: RangeError: no such column']
    // Only the wrapper of a driver knows the code of an error, and not the observer of its socket.
    expect(JSON.parse(stdout)).toEqual({
      'GET /express/:item': thrown,
      'GET /fastify/:item': thrown,
      'GET /hono/:item': thrown,
      'GET /nest/:item': thrown,
      'call:http': ['HTTP 503'],
      ...(name === 'bun' && {
        'call:fetch': ['HTTP 503'],
        'call:cut': ['TypeError ECONNRESET'],
        'call:refused': [expect.stringMatching(/refused/i)],
        'call:stopped': [],
      }),
      'call:socket': [],
      'call:pg': [expect.stringContaining('42P01')],
      'call:postgres': [expect.stringContaining('42P01')],
      'call:mysql2': [expect.stringContaining('ER_NO_SUCH_TABLE')],
      'call:ioredis': [expect.stringContaining('ERR')],
      'call:redis': [expect.stringContaining('ERR')],
    })
  })
}
