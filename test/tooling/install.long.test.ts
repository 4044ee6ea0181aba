/** Installs the package into an empty folder as a user does, with npm and the registry. */
import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { type PackedProject, packCheckout } from './packed.ts'

const run = promisify(execFile)
const program = `
import { createNode } from 'mpreg'
const node = await createNode({ port: 0, logLevel: 'ERROR' })
node.register('add', (a, b) => a + b)
await node.start()
console.log(await node.call('add', 40, 2))
await node.stop()
`

describe('npm install', () => {
  let packed: PackedProject
  let base: string
  beforeAll(() => {
    packed = packCheckout()
    base = mkdtempSync(path.join(tmpdir(), 'mpreg-install-'))
    // A clone contains only what is committed.
    execFileSync('git', ['clone', '--quiet', '--bare', root, path.join(base, 'mpreg.git')])
  }, 120_000)
  afterAll(() => {
    packed?.remove()
    rmSync(base, { recursive: true, force: true })
  })

  it.for(['a tarball', 'a git URL'])(
    'of %s provides a working command and module',
    async (source) => {
      const folder = mkdtempSync(path.join(base, 'project-'))
      const env = {
        ...process.env,
        PATH: `${path.dirname(process.execPath)}${path.delimiter}${process.env.PATH}`,
      }
      const options = { cwd: folder, env }
      const { stderr } = await run(
        'npm',
        [
          'install',
          source === 'a tarball' ? packed.tarball : `git+file://${path.join(base, 'mpreg.git')}`,
        ],
        options,
      )
      if (source === 'a tarball') expect(stderr).not.toMatch(/allowScripts|EBADENGINE/)

      writeFileSync(path.join(folder, 'program.mjs'), program)
      expect((await run('node', ['program.mjs'], options)).stdout).toBe('42\n')

      const server = spawn('npx', ['mpreg', 'server', 'start', '--port', '0'], {
        ...options,
        stdio: ['ignore', 'pipe', 'ignore'],
        detached: true,
      })
      const [printed] = await once(server.stdout, 'data')
      expect(String(printed)).toMatch(/^Server endpoint: ws:\/\/127\.0\.0\.1:\d+/)
      process.kill(-(server.pid as number), 'SIGTERM')
      await once(server, 'exit')
    },
  )
})
