/**
 * Tests the package on the oldest Node.js release that it supports, and on older ones. These
 * releases come from the registry, like the dependencies of the package.
 */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { minVersion } from 'semver'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { type PackedProject, packCheckout } from './packed.ts'

const run = promisify(execFile)
const manifest = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8')) as {
  engines: { node: string }
  exports: Record<string, unknown>
  peerDependenciesMeta?: Record<string, unknown>
}
const OLDEST = String(minVersion(manifest.engines.node))
const TOO_OLD = ['18', '22', '24', '25']
const ENTRIES = Object.keys(manifest.exports)
  .filter((entry) => !entry.endsWith('.json') && entry !== './register')
  .map((entry) => path.posix.join('mpreg', entry))
/** These are meant for browsers, and so do not check the version of Node.js. */
const BROWSER_ENTRIES = ['mpreg/lite', 'mpreg/ai/client', 'mpreg/react']
const COMMAND = path.join('node_modules', 'mpreg', 'bin', 'mpreg')
const SENTENCE =
  /^mpreg: needs Node\.js 26 or later, but this is v[\d.]+: install it from nodejs\.org\n$/
/** Matches the compiler errors for an unknown module, export, member, option or argument. */
const UNKNOWN_NAME = /error TS(?:2304|2305|2307|2339|2353|2550|2551|2554|2694|2724|2769):/

let packed: PackedProject
let base: string
let project: string
let installation: { readonly stdout: string; readonly stderr: string }

const binOf = (version: string) => path.join(base, `node-${version}`, 'node_modules/node/bin')

/** Returns the process options of a user who has only that version of Node.js. */
function optionsOn(version: string) {
  const env = { ...process.env, PATH: `${binOf(version)}${path.delimiter}${process.env.PATH}` }
  return { cwd: project, env }
}

const nodeOn = (version: string, ...args: string[]) =>
  run(path.join(binOf(version), 'node'), args, optionsOn(version))

async function install(name: string, what: string): Promise<void> {
  const cwd = path.join(base, name)
  mkdirSync(cwd)
  writeFileSync(path.join(cwd, 'package.json'), '{ "allowScripts": { "node": true } }')
  await run('npm', ['install', '--no-audit', what], { cwd })
}

beforeAll(async () => {
  packed = packCheckout()
  base = mkdtempSync(path.join(tmpdir(), 'mpreg-old-node-'))
  for (const version of [OLDEST, ...TOO_OLD]) await install(`node-${version}`, `node@${version}`)
  project = path.join(base, 'project')
  mkdirSync(project)
  writeFileSync(path.join(project, 'package.json'), '{ "type": "module" }')
  installation = await run('npm', ['install', '--no-audit', packed.tarball], optionsOn(OLDEST))
  const optional = Object.keys(manifest.peerDependenciesMeta ?? {})
  if (optional.length > 0)
    await run('npm', ['install', '--no-audit', ...optional], optionsOn(OLDEST))
}, 1_200_000)

afterAll(() => {
  packed?.remove()
  rmSync(base, { recursive: true, force: true })
})

it.each([OLDEST, ...TOO_OLD])('runs an application with mpreg/register on %s', async (version) => {
  const said = version === OLDEST ? /^mpreg: watching .*\n$/ : /^mpreg: .*needs Node\.js.*\n$/
  for (const flag of ['--import', '--require'])
    expect(await nodeOn(version, flag, 'mpreg/register', '--eval', 'console.log(1)')).toEqual({
      stdout: '1\n',
      stderr: expect.stringMatching(said),
    })
})

describe(`the package on Node.js ${OLDEST}`, () => {
  it('installs without a warning', () => {
    expect(installation.stdout + installation.stderr).not.toMatch(/warn/i)
  })

  it('uses only what the types of that release declare', async () => {
    await install('types', `@types/node@${OLDEST}`)
    const types = path.join(base, 'types', 'node_modules', '@types')
    const config = path.join(packed.checkout, 'tsconfig.oldest.json')
    const compilerOptions = {
      noCheck: false,
      noEmit: true,
      typeRoots: [types],
    }
    writeFileSync(config, JSON.stringify({ extends: './tsconfig.build.json', compilerOptions }))
    const tsc = path.join(root, 'node_modules', 'typescript', 'bin', 'tsc')
    const { stdout } = await run(process.execPath, [tsc, '--listFiles', '--project', config]).catch(
      (error: { stdout: string }) => error,
    )

    expect(stdout).toContain(path.join(types, 'node', 'sqlite.d.ts'))
    expect(stdout).not.toContain(path.join(root, 'node_modules', '@types', 'node'))
    expect(stdout.split('\n').filter((line) => UNKNOWN_NAME.test(line))).toEqual([])
  })

  it('supports import and require for each entry point', async () => {
    const loads = ENTRIES.map((entry) => `require('${entry}'); import('${entry}')`).join('; ')
    expect(await nodeOn(OLDEST, '--input-type=commonjs', '--eval', loads)).toEqual({
      stdout: '',
      stderr: '',
    })
  })

  it('runs a TypeScript application that uses every part, and prints no warning', async () => {
    const source = readFileSync(new URL('./every-part.ts', import.meta.url), 'utf8')
    const imports = source.replaceAll(/'\.\.\/\.\.\/src\/(\w+)\.ts'/g, (_, entry) =>
      entry === 'index' ? "'mpreg'" : `'mpreg/${entry}'`,
    )
    writeFileSync(path.join(project, 'every-part.ts'), imports)
    copyFileSync(
      new URL('./every-part.worker.ts', import.meta.url),
      `${project}/every-part.worker.ts`,
    )

    const { stderr, stdout } = await nodeOn(OLDEST, 'every-part.ts', path.join(base, 'state'))

    expect(stderr).toBe('')
    expect(JSON.parse(stdout)).toEqual({
      version: `v${OLDEST}`,
      call: 42,
      stream: [1, 2],
      worker: 'in a worker thread',
      event: 'hello',
      presence: ['eva'],
      cache: { amount: 3 },
      lock: 'number',
      setting: 'blue',
      metrics: true,
      dashboard: 200,
      gateway: 3,
      attached: 42,
      job: 'PAGE',
      encoding: 'zstd',
      jobAfterRestart: { order: 7 },
      ledger: 1,
      simulated: 3,
    })
  })

  it('passes its storage tests, because node:sqlite differs between releases in more than its names', async () => {
    const vitest = path.join(root, 'node_modules', 'vitest', 'vitest.mjs')
    const files = ['contracts', 'chains', 'repair'].map(
      (name) => `test/node/storage/${name}.test.ts`,
    )
    const { stdout } = await run(path.join(binOf(OLDEST), 'node'), [vitest, 'run', ...files], {
      cwd: root,
      env: { ...optionsOn(OLDEST).env, NO_COLOR: '1' },
    })
    expect(stdout).toMatch(/Test Files +3 passed/)
  })

  it('has a working command line', async () => {
    const mpreg = (...args: string[]) => nodeOn(OLDEST, COMMAND, ...args)
    const served = path.join(base, 'served')
    const start = [
      'server',
      'start',
      '--port',
      '0',
      '--enable-queue',
      '--persistence-mode',
      'sqlite',
    ]
    const server = spawn(
      path.join(binOf(OLDEST), 'node'),
      [COMMAND, ...start, '--persistence-dir', served],
      optionsOn(OLDEST),
    )
    let printed = ''
    for (const output of [server.stdout, server.stderr])
      output.on('data', (text) => {
        printed += text
      })
    try {
      await expect.poll(() => printed, { timeout: 300_000 }).toMatch(/http:\/\/[\d.:]+\s/)
      const url = ['--url', String(/ws:\/\/[\d.:]+/.exec(printed))]
      const monitoring = ['--url', String(/http:\/\/[\d.:]+/.exec(printed))]

      expect(await mpreg('client', 'call', 'echo', '42', ...url)).toEqual({
        stdout: '42\n',
        stderr: '',
      })
      await mpreg('queue', 'create', 'orders', ...url)
      await mpreg('queue', 'send', 'orders', '{"order":7}', ...url)
      expect((await mpreg('queue', 'receive', 'orders', ...url)).stdout).toContain('"order"')
      expect((await mpreg('top', '--once', ...monitoring)).stderr).toBe('')
      expect((await mpreg('storage', 'verify', '--from', served)).stderr).toBe('')
    } finally {
      server.kill('SIGTERM')
      await once(server, 'close')
    }
    expect(printed).not.toMatch(/ExperimentalWarning|ERROR/)
    expect(server.exitCode).toBe(0)
  })
})

describe.for(TOO_OLD)('the package on Node.js %s', (version) => {
  it.for(ENTRIES.filter((entry) => !BROWSER_ENTRIES.includes(entry)))(
    'stops an application that imports %s with a one-sentence error',
    async (entry) => {
      writeFileSync(
        path.join(project, 'imports.mjs'),
        `import '${entry}'\nconsole.log('goes on')\n`,
      )
      await expect(nodeOn(version, 'imports.mjs')).rejects.toMatchObject({
        code: 1,
        stdout: '',
        stderr: expect.stringMatching(SENTENCE),
      })
    },
  )

  it('stops the command with the same error', async () => {
    await expect(nodeOn(version, COMMAND, 'server', 'start')).rejects.toMatchObject({
      code: 1,
      stderr: expect.stringMatching(SENTENCE),
    })
  })

  it('stops the command of a checkout with the same error', async () => {
    await expect(
      nodeOn(version, path.join(root, 'bin', 'mpreg'), '--version'),
    ).rejects.toMatchObject({
      code: 1,
      stderr: expect.stringMatching(SENTENCE),
    })
  })
})
